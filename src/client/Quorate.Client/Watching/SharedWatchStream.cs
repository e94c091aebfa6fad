using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// A stream with many watches. It never resumes: when it fails, each watch learns why, and its reader decides what to do. A watch
/// that would hinder the others is cancelled and sent to another lane. Callers hold the lock of <see cref="WatchStreams"/>.
/// </summary>
internal sealed class SharedWatchStream
{
    /// <summary>The watch id in the response to a progress request.</summary>
    public const long AllWatches = -1;

    /// <summary>The number of lanes among which the watches are divided to find one whose messages are too large.</summary>
    private const int SearchLanes = 8;

    /// <summary>By default, nginx ends a stream after 1 MiB of requests. Cancellations and checks need the rest.</summary>
    private const int MaxCreationBytes = 256 * 1024;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_firstPatience = TimeSpan.FromSeconds(2);

    private readonly WatchStreams _streams;
    private readonly Endpoint _endpoint;
    private readonly WatchLane _lane;
    private readonly TimeSpan _patience;
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>(new() { SingleReader = true });
    private readonly Dictionary<long, WatchSubscription> _confirmed = [];
    private readonly HashSet<WatchSubscription> _askers = [];
    private readonly WatchCreations _creations;
    private readonly StreamProgress _progress;
    private readonly ITimer _checkTimer;
    private readonly ITimer _stallTimer;
    private Action? _retired;
    private TaskCompletionSource? _room;
    private int _watches;
    private long _creationBytes;
    private long _confirmations;
    private long _answeredAt;
    private long _revision;
    private bool _awaitsReport;
    private volatile bool _isAsking;
    private bool _isClosed;

    /// <param name="first">The watch for which the stream is opened. The caller adds it.</param>
    /// <param name="retired">Called once, when the stream accepts no more watches.</param>
    public SharedWatchStream(WatchStreams streams, WatchSubscription first, Action retired)
    {
        (_streams, _endpoint, _lane, _retired) = (streams, first.Route.Endpoint, first.Lane, retired);

        // It grows, so that an overloaded member is given enough time in the end.
        _patience = s_firstPatience * (1 << Math.Min(first.Failures, 5));
        _creations = new WatchCreations(Send, Answer);
        _progress = new StreamProgress(Time);
        _call = first.Open();

        // The stream outlives its first watch, so it must not keep that caller's context.
        using AsyncFlowControl unrelated = ExecutionContext.SuppressFlow();
        _checkTimer = Time.CreateTimer(_ => Check(), null, s_checkInterval, s_checkInterval);
        _stallTimer = Time.CreateTimer(_ => GiveUpCreations(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _ = Task.Run(RunAsync);
    }

    /// <summary>Whether the member has just responded to a create request, so that a watch only waits for its turn.</summary>
    public bool IsCreating => Time.GetElapsedTime(Volatile.Read(ref _answeredAt)) < Endpoint.Patience;

    private TimeProvider Time => _streams.Options.TimeProvider;

    public void Add(WatchSubscription watch)
    {
        // A lone watch hinders nobody, so it waits as long as its own limit allows.
        if (_creations.Added == 1 || (_creations.Added > 1 && !_creations.IsWaiting))
        {
            _stallTimer.Change(_patience, Timeout.InfiniteTimeSpan);
        }

        _watches++;
        _creations.Add(watch);
        if ((_creationBytes += watch.Request.CalculateSize()) >= MaxCreationBytes)
        {
            Retire();
        }
    }

    /// <summary>Cancels a watch. Returns the header of the latest progress report that holds for it, if any.</summary>
    public ResponseHeader? Remove(WatchSubscription watch)
    {
        _askers.Remove(watch);
        if (watch.Number > 0)
        {
            // Also after a compaction: until then the member keeps the watch, and reports no progress (spec 02 §7.4).
            _confirmed.Remove(watch.Id);
            SendCancel(watch.Id);
        }

        // A stream that works stays until the next check, because locks open and close watches in quick succession.
        if (--_watches == 0 && (_lane.IsPrivate || _confirmations == 0 || _retired is null || _streams.AreMany))
        {
            Close();
        }

        return watch.Number > 0 ? _progress.ReachedBy(watch.Number) : null;
    }

    /// <summary>Passes the next progress report to a watch. It has the revision 0 if the other side sends none.</summary>
    public void RequestProgress(WatchSubscription watch)
    {
        if (watch.Number > 0 && _creations.EchoesIds)
        {
            _askers.Add(watch);
            Ask();
        }
        else if (watch.Number > 0 && watch.IsWaiting)
        {
            watch.Deliver(new WatchResponse { Header = new ResponseHeader(), WatchId = AllWatches });
        }
    }

    public void NoteRead(WatchSubscription watch)
    {
        if (!watch.IsFull)
        {
            _room?.TrySetResult();
        }
    }

    private async Task RunAsync()
    {
        Task writing = WriteAsync();
        RpcException? failure = null;
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                await Receive(_call.ResponseStream.Current).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            failure = error as RpcException ?? new RpcException(new Status(StatusCode.Unavailable, error.Message, error));
        }

        Fail(failure);
        await writing.ConfigureAwait(false);
    }

    private async Task WriteAsync()
    {
        try
        {
            await foreach (WatchRequest request in _requests.Reader.ReadAllAsync().ConfigureAwait(false))
            {
                if (request.ProgressRequest is not null)
                {
                    _isAsking = false;
                }

                await _call.SendAsync(request, CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            // The call has ended. Its responses, which may still be unread, end with the better reason.
            await Task.Delay(Endpoint.Patience, Time).ConfigureAwait(false);
            Fail(error as RpcException);
        }
    }

    /// <summary>Handles a response. The task completes when there is room for the next.</summary>
    private Task Receive(WatchResponse response)
    {
        lock (_streams.Lock)
        {
            if (_isClosed)
            {
                return Task.CompletedTask;
            }

            _revision = Math.Max(_revision, response.Header?.Revision ?? 0);
            if (response.Created)
            {
                Volatile.Write(ref _answeredAt, Time.GetTimestamp());
                _creations.Receive(response);
                _stallTimer.Change(_creations.IsWaiting ? _patience : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }
            else if (response is { WatchId: AllWatches, Canceled: false })
            {
                Report(response);
            }
            else if (_confirmed.TryGetValue(response.WatchId, out WatchSubscription? watch))
            {
                Pass(watch, response);
                if (_lane.IsPrivate && watch is { IsFull: true, HasEnded: false })
                {
                    return (_room = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
                }
            }

            return Task.CompletedTask;
        }
    }

    private void Answer(WatchSubscription watch, WatchResponse response)
    {
        if (!response.Canceled && !_creations.EchoesIds)
        {
            // etcd's proxy confirms watches in any order, and ends a whole stream when one short queue overflows.
            watch.Route.Connection.ChoosesWatchIds = true;
            Retire();
            _creations.Pending.ToList().ForEach(other => other.End(nextLane: WatchLane.CreatePrivate()));
        }

        if (watch.HasEnded)
        {
            if (!response.Canceled)
            {
                SendCancel(watch.Id);
            }

            return;
        }

        watch.Deliver(response);
        if (response.Canceled)
        {
            watch.End();
            return;
        }

        watch.Number = ++_confirmations;
        _confirmed[watch.Id] = watch;
    }

    private void Pass(WatchSubscription watch, WatchResponse response)
    {
        if (response.Events.Count > 0)
        {
            _progress.NoteEvent(watch.Number, response.Events[0].Kv.ModRevision);
        }

        if (response.Canceled)
        {
            watch.Deliver(response);
            watch.End();
        }
        else if (watch.IsFull && !_lane.IsPrivate)
        {
            watch.End(nextLane: WatchLane.CreatePrivate());
        }
        else
        {
            watch.Deliver(response);
        }
    }

    private void Report(WatchResponse report)
    {
        _awaitsReport = false;
        _progress.NoteReport(report.Header, _confirmations);
        foreach (WatchSubscription watch in _askers.Where(watch => !watch.IsFull))
        {
            watch.Deliver(report);
        }

        _askers.Clear();
    }

    /// <summary>The liveness check of all watches. Its traffic also keeps proxies from closing the stream as idle.</summary>
    private void Check()
    {
        lock (_streams.Lock)
        {
            if (_watches == 0)
            {
                Close();
                return;
            }

            if (!_creations.EchoesIds)
            {
                // etcd's proxy only logs an error for a progress request. Cancelling an unknown watch has no effect.
                SendCancel(long.MaxValue);
            }
            else if (_confirmed.Count > 0 && _room is not { Task.IsCompleted: false })
            {
                MoveFutureWatches();
                Ask();
            }
        }

        // HTTP/2's pings take twice as long to find a hung member.
        _ = _endpoint.ExpectResponseAsync();
    }

    private void MoveFutureWatches()
    {
        if (_awaitsReport && (_lane == WatchLane.Watches || _lane == WatchLane.Replays))
        {
            _confirmed.Values.Where(watch => watch.Request.StartRevision > _revision).ToList()
                .ForEach(watch => watch.End(nextLane: WatchLane.Awaiting(watch.Request.StartRevision)));
        }
    }

    /// <summary>Lets new watches use another stream. The others stay, because this one may only carry a large response.</summary>
    private void GiveUpCreations()
    {
        lock (_streams.Lock)
        {
            if (_creations.IsWaiting && !IsCreating)
            {
                Retire();
                var silence = new RpcException(new Status(StatusCode.Unavailable, "the member does not respond"));
                _creations.Pending.ToList().ForEach(watch => watch.End(silence));
            }
        }
    }

    /// <param name="failure">Null if the stream has ended without an error.</param>
    private void Fail(RpcException? failure)
    {
        lock (_streams.Lock)
        {
            Close();

            // The error does not name its watch. So the watches are divided again and again, until that one fails alone.
            WatchLane[]? lanes = _creations.Added > 1 && failure?.Is(ErrorTraits.TooLarge) == true
                ? [.. Enumerable.Range(0, SearchLanes).Select(_ => WatchLane.Create())] : null;
            WatchSubscription[] watches = [.. _confirmed.Values, .. _creations.Pending];
            for (int index = 0; index < watches.Length; index++)
            {
                watches[index].End(lanes is null ? failure : null, lanes?[index % SearchLanes]);
            }
        }
    }

    private void Ask()
    {
        _awaitsReport = true;
        if (!_isAsking)
        {
            _isAsking = true;
            Send(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        }
    }

    private void SendCancel(long id) => Send(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = id } });

    private void Send(WatchRequest request) => _requests.Writer.TryWrite(request);

    private void Retire() => Interlocked.Exchange(ref _retired, null)?.Invoke();

    private void Close()
    {
        if (!_isClosed)
        {
            _isClosed = true;
            Retire();
            _checkTimer.Dispose();
            _stallTimer.Dispose();
            _requests.Writer.Complete();
            _room?.TrySetResult();

            // Not under the lock, because the HTTP handler may run continuations of other streams.
            _ = Task.Run(_call.Dispose);
        }
    }
}
