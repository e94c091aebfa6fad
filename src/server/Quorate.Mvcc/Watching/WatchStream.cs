using System.Runtime.ExceptionServices;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The watches of one client stream, and the queue of responses to it. Any thread may create and cancel watches. Only one thread
/// at a time may call <see cref="ReadAsync"/>. The lock of the caller's feed guards all state.
/// </summary>
internal sealed class WatchStream : IDisposable
{
    /// <summary>The message with which a watch is refused for lack of memory. Its code is RESOURCE_EXHAUSTED.</summary>
    internal const string ShortageText = "etcdserver: no memory for another watcher; cancel some watches or try again later";

    /// <summary>
    /// When this many responses without events wait for the client, the stream takes no more requests until the client has read
    /// half of them.
    /// </summary>
    internal const int MaxAnswers = 128;

    private const string ShortageReason = $"rpc error: code = ResourceExhausted desc = {ShortageText}";

    private readonly CallerWatchFeed _feed;
    private readonly Dictionary<long, Watcher> _watchers = [];
    private TaskCompletionSource? _room;
    private long _nextId;
    private int _progressRequests;
    private bool _isNotifying;
    private bool _hasStoppedWaiting;
    private Exception? _failure;

    internal WatchStream(CallerWatchFeed feed)
    {
        _feed = feed;
        Queue = new WatchStreamSendQueue(feed);
    }

    /// <summary>The counter to which each watch that is created from now on is added, until that watch ends.</summary>
    internal WatchCounter? Counter { get; set; }

    /// <summary>
    /// The memory count of the stream's connection, to which its watches are added. It must be set before the first watch is
    /// created.
    /// </summary>
    internal ConnectionHeapBytes? Footprint { get; set; }

    /// <summary>
    /// Whether a watch is also cancelled as compacted if its next revision is exactly that of the compaction. Old releases of
    /// etcd drop the deletions of that revision (spec 05 §8), so after a snapshot from one of them, the watch could miss a
    /// deletion.
    /// </summary>
    internal bool NeedsEveryDeletion { get; set; }

    /// <summary>
    /// Decides whether a watch that finds no memory fails the whole stream with <see cref="MemoryBudget.ShortageText"/>, instead
    /// of being refused; null for never.
    /// </summary>
    internal Func<bool>? FailsOnShortage { get; set; }

    /// <summary>Whether another response is ready, so that the caller can send it together with the last one.</summary>
    public bool HasMore
    {
        get
        {
            lock (_feed.Lock)
            {
                return Queue.Count > 0;
            }
        }
    }

    /// <summary>The number of watches, including those that a compaction has ended, until the client cancels them too.</summary>
    public int Count
    {
        get
        {
            lock (_feed.Lock)
            {
                return _watchers.Count;
            }
        }
    }

    internal Account Account => _feed.Account;

    internal Dictionary<long, Watcher>.ValueCollection Watchers => _watchers.Values;

    internal WatchStreamSendQueue Queue { get; }

    /// <summary>The watchers that will read from the store once the client has received everything in the queue.</summary>
    internal SortedSet<Watcher> Lagging { get; } = new(CatchUp.LeastBehindFirst);

    /// <summary>
    /// Creates a watch and returns its id; returns null if it is refused. In both cases one response is queued (spec 02 §7.1). On
    /// a closed stream, it returns null and queues nothing.
    /// </summary>
    public long? Create(WatchCreateRequest request)
    {
        byte[] key = request.Key.IsEmpty ? [0] : request.Key.ToByteArray();
        byte[] end = request.RangeEnd.ToByteArray();
        if (end.Length > 0 && end is not [0] && key.AsSpan().SequenceCompareTo(end) >= 0)
        {
            Refuse("mvcc: watcher range is empty");
            return null;
        }

        if (request.StartRevision < 0)
        {
            Refuse("etcdserver: mvcc: required revision has been compacted");
            return null;
        }

        lock (_feed.Lock)
        {
            if (Queue.IsClosed)
            {
                return null;
            }

            long id = request.WatchId;
            if (id == 0)
            {
                while (_watchers.ContainsKey(_nextId))
                {
                    _nextId++;
                }

                id = _nextId++;
            }
            else if (_watchers.ContainsKey(id))
            {
                Refuse("mvcc: duplicate watch ID provided on the WatchStream");
                return null;
            }

            long current = _feed.Hub.Keyspace.Revision;
            var watcher = new Watcher(this, id, new KeyRange(key, end), _feed.NextNumber())
            {
                SkipsPuts = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput),
                SkipsDeletes = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete),
                WithPrevious = request.PrevKv,
                MayFragment = request.Fragment,
                NotifiesProgress = request.ProgressNotify,
                StartsCompacted = request.StartRevision > 0 && request.StartRevision < _feed.Hub.Keyspace.CompactedRevision,
                Next = request.StartRevision > 0 ? request.StartRevision : current + 1,
                LastEvent = request.StartRevision - 1,
            };
            if (!_feed.TryAdd(watcher))
            {
                if (FailsOnShortage?.Invoke() == true)
                {
                    Fail(new EtcdException(Grpc.Core.StatusCode.ResourceExhausted, MemoryBudget.ShortageText));
                }
                else
                {
                    Refuse(ShortageReason);
                }

                return null;
            }

            _watchers[id] = watcher;
            Queue.AddAnswer(new WatchOutput { WatchId = id, Revision = current, Created = true });
            return id;
        }
    }

    /// <summary>Queues the response that refuses a watch for the given reason.</summary>
    public void Refuse(string reason)
    {
        lock (_feed.Lock)
        {
            Queue.AddAnswer(new WatchOutput
            {
                WatchId = -1,
                Revision = _feed.Hub.Keyspace.Revision,
                Created = true,
                Canceled = true,
                CancelReason = reason,
            });
        }
    }

    /// <summary>Returns the ids and key ranges of all watches.</summary>
    public IReadOnlyList<(long Id, KeyRange Range)> Ranges()
    {
        lock (_feed.Lock)
        {
            return [.. _watchers.Values.Select(watcher => (watcher.Id, watcher.Range))];
        }
    }

    /// <summary>Counts the watchers, and those that have yet to catch up.</summary>
    internal (int All, int Lagging) CountWatchers()
    {
        lock (_feed.Lock)
        {
            return (_watchers.Count, _watchers.Values.Count(each => each.State is WatcherState.Lagging or WatcherState.Reading));
        }
    }

    /// <summary>Cancels a watch and queues a response. Does nothing if the id is unknown.</summary>
    /// <param name="reason">The reason, if the server cancels the watch; empty if the client asked for it.</param>
    public void Cancel(long id, string reason = "")
    {
        lock (_feed.Lock)
        {
            if (!Queue.IsClosed && _watchers.Remove(id, out Watcher? watcher))
            {
                _feed.Remove(watcher);
                long revision = _feed.Hub.Keyspace.Revision;
                Queue.AddAnswer(new WatchOutput { WatchId = id, Revision = revision, Canceled = true, CancelReason = reason });
            }
        }
    }

    /// <summary>
    /// Handles a progress request: queues a response with the revision up to which all events were sent. Queues none if the
    /// stream has no watcher, or if a watcher lags behind or starts further in the future (spec 02 §7.5).
    /// </summary>
    /// <remarks>
    /// The response promises that no event up to its revision will follow. A client may resume after that revision, so a response
    /// that came too early would make it skip events. The request therefore passes through the feed's backlog, behind the events
    /// of all revisions so far. When its turn comes, each synced watcher has those events in the output queue, and the response
    /// is queued after them. A lagging watcher does not have them yet, so one such watcher suppresses the response.
    /// </remarks>
    /// <param name="listsQuietWatches">Whether a <see cref="QuietWatchReport"/> precedes the response.</param>
    public void RequestProgress(bool listsQuietWatches = false)
    {
        lock (_feed.Lock)
        {
            _progressRequests++;
        }

        if (listsQuietWatches)
        {
            _feed.Hub.PostAfterChanges(_feed, revision => QuietWatchReport.Queue(this, _feed.Streams, revision));
        }

        _feed.Hub.PostAfterChanges(_feed, AnswerProgress);
    }

    /// <summary>
    /// Queues a periodic progress response for each watch that asked for them, is up to date, and has had no events since the
    /// last call. Does nothing while the last call is still being processed, or while at least twice <c>MaxAnswers</c> responses
    /// without events wait for the client.
    /// </summary>
    /// <param name="isBeforeEnd">
    /// Whether the stream is about to end. Watches that have had events since the last call then get a response too, unless
    /// their last event has its revision. jetcd and older Go clients resume at that revision, and would get the event again.
    /// </param>
    public void NotifyProgress(bool isBeforeEnd = false)
    {
        lock (_feed.Lock)
        {
            if (_isNotifying || Queue.AnswerCount >= 2 * MaxAnswers)
            {
                return;
            }

            _isNotifying = true;
        }

        _feed.Hub.PostAfterChanges(_feed, revision => Notify(revision, isBeforeEnd));
    }

    /// <summary>
    /// Returns the next response; null if none is ready. The memory budget counts the response until the next read.
    /// </summary>
    public WatchOutput? TryRead()
    {
        do
        {
            lock (_feed.Lock)
            {
                if (Take() is { } output)
                {
                    return output;
                }
            }
        }
        while (!_feed.Hub.IsRunning && _feed.CatchUp.StepAtOnce());
        return null;
    }

    /// <summary>
    /// Waits for the next response. Returns null if none is ready and the stream is closed or has stopped waiting.
    /// </summary>
    public async ValueTask<WatchOutput?> ReadAsync(CancellationToken cancellation)
    {
        while (true)
        {
            WatchOutput? output = _feed.Hub.IsRunning ? null : TryRead();
            Task arrived;
            lock (_feed.Lock)
            {
                if ((output ??= Take()) is not null || Queue.IsClosed || _hasStoppedWaiting)
                {
                    return output;
                }

                arrived = Queue.WaitAsync();
            }

            await arrived.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    public void Dispose()
    {
        lock (_feed.Lock)
        {
            if (Queue.IsClosed)
            {
                return;
            }

            Queue.Close();
            OpenRoom();
        }

        if (_feed.Backlog.Add(_feed.Close(this)))
        {
            _feed.Run();
        }
    }

    /// <summary>
    /// Completes when the stream can take the next request: no progress request is pending, and fewer than <c>MaxAnswers</c>
    /// responses without events wait for the client. This bounds the memory of a client that sends requests but does not read.
    /// </summary>
    internal Task WaitForRoomAsync(CancellationToken cancellation)
    {
        lock (_feed.Lock)
        {
            return _progressRequests == 0 && Queue.AnswerCount < MaxAnswers ? Task.CompletedTask
                : (_room ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task.WaitAsync(cancellation);
        }
    }

    /// <summary>
    /// Makes <c>ReadAsync</c> return null instead of waiting, from now on. That is much cheaper than cancelling a read with a
    /// token.
    /// </summary>
    internal void StopWaiting()
    {
        lock (_feed.Lock)
        {
            _hasStoppedWaiting = true;
            Queue.Wake();
        }
    }

    /// <summary>Makes all further reads throw an error, for example because the history cannot be read for this stream.</summary>
    internal void Fail(Exception error)
    {
        lock (_feed.Lock)
        {
            _failure = error;
            Queue.Wake();
        }
    }

    private WatchOutput? Take()
    {
        if (_failure is not null)
        {
            ExceptionDispatchInfo.Throw(_failure);
        }

        WatchOutput? output = Queue.Take();
        _feed.CatchUp.MakeReady(this);
        if (Queue.AnswerCount <= MaxAnswers / 2)
        {
            OpenRoom();
        }

        return output;
    }

    private void OpenRoom()
    {
        if (_progressRequests == 0 && Queue.AnswerCount < MaxAnswers)
        {
            _room?.SetResult();
            _room = null;
        }
    }

    private IEnumerator<int> AnswerProgress(long revision)
    {
        // Report a cost first. With many watchers this ends the feed's current step, so that the check of all watchers below
        // waits for a turn of the fair scheduler.
        yield return _watchers.Count / 16;
        if (_watchers.Count > 0 && Watchers.All(watcher => watcher.IsAt(revision)))
        {
            Queue.AddAnswer(new WatchOutput { WatchId = -1, Revision = revision });
        }

        _progressRequests--;
        OpenRoom();
    }

    private IEnumerator<int> Notify(long revision, bool isBeforeEnd)
    {
        yield return _watchers.Count / 16;
        foreach (Watcher watcher in Watchers.ToArray())
        {
            bool isDue = isBeforeEnd ? watcher.LastEvent < revision : !watcher.WasActive;
            if (watcher.NotifiesProgress && isDue && watcher.IsAt(revision))
            {
                Queue.OfferAnswer(new WatchOutput { WatchId = watcher.Id, Revision = revision });
            }

            watcher.WasActive = false;
            yield return 1;
        }

        _isNotifying = false;
    }
}
