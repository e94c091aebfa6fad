using System.Collections.Concurrent;
using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Watching;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Watching;

/// <summary>
/// The watch stream of one client, with its watchers. All responses go through one queue, so they stay in order. Watches are
/// opened concurrently, but confirmed in the order of their requests, because a confirmation names no key, and clients match it
/// to a request by that order.
/// </summary>
internal sealed class ClientWatchStream(EtcdClient client, SharedWatches shared, Metadata headers, string caller, Account account)
    : IDisposable
{
    /// <summary>
    /// The maximum size of the responses that wait for a slow client, in bytes. A single response may be larger.
    /// </summary>
    private const long QueueBytes = 4 * 1024 * 1024;

    /// <summary>
    /// The maximum number of requests to create a watch or to report progress whose answers are not queued yet. At a further such
    /// request, the stream stops reading until one is answered.
    /// </summary>
    private const int MaxUnanswered = 32;

    /// <summary>How long the end of a stream waits for a slow client to take the last progress notifications.</summary>
    public static readonly TimeSpan NoticeTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The watchers by id. Only the loop that reads the client's requests changes this dictionary, so that loop may read it
    /// without the lock.
    /// </summary>
    private readonly Dictionary<long, Watcher> _watchers = [];
    private readonly ConcurrentQueue<Watcher> _ended = [];
    private readonly CancellationTokenSource _oldToken = new();
    private readonly Channel<bool> _unanswered = Channel.CreateBounded<bool>(MaxUnanswered);
    private readonly CallMemory _watcherMemory = new(account);
    private readonly TaskCompletionSource _evicted = new();
    private Task _allAnswered = Task.CompletedTask;
    private long _nextId;

    public WatchResponseQueue Answers => field ??= new WatchResponseQueue(QueueBytes, account, () => _evicted.TrySetResult());

    /// <summary>
    /// Guards the set of watchers and, for those that share a watch, <see cref="Watcher.Reached"/> and
    /// <see cref="Watcher.Reported"/>. A progress notice is chosen and queued under this lock, so no event can be queued in
    /// between and make its revision outdated.
    /// </summary>
    public Lock Delivery { get; } = new();

    public Account Account => account;

    public EtcdClient Client => client;

    /// <summary>The client's headers that are forwarded to the members.</summary>
    public Metadata Headers => headers;

    /// <summary>
    /// The client's auth token; empty if it has none. Only watchers with the same token share a watch, because they must have the
    /// same permissions.
    /// </summary>
    public string Caller => caller;

    /// <summary>Whether the stream has had a watch, so that its token was valid once.</summary>
    public bool HasWatched { private get; set; }

    /// <summary>
    /// Whether all watches of the stream have ended. Nothing then keeps its token in use at the members, and ending the stream
    /// disturbs no watch.
    /// </summary>
    public bool HasBecomeIdle()
    {
        lock (Delivery)
        {
            return HasWatched && !_watchers.Values.Any(watcher => watcher.IsCreated);
        }
    }

    /// <summary>Ends the stream with a status after which the client authenticates again and resumes its watches.</summary>
    public void EndForOldToken() => _ = _oldToken.CancelAsync();

    /// <param name="cancellation">Cancelled when the client has gone.</param>
    /// <param name="stop">Ends the stream while the client is still there, so that it gets the last notifications.</param>
    public async Task RunAsync(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
        CancellationToken cancellation, CancellationToken stop = default)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation, stop, _oldToken.Token);
        using var late = new CancellationTokenSource(Timeout.InfiniteTimeSpan, shared.Time);
        using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellation, late.Token);
        var resumable = responses as IResumableStreamWriter;
        resumable?.MakeResumable();
        Task writing = WriteAsync(responses, closing.Token);
        Task reading = ReadAsync(requests, ending.Token);
        try
        {
            // After the client has ended its side of the stream, it still receives events (spec 02 §7.6).
            await (await Task.WhenAny(reading, writing, _evicted.Task).ConfigureAwait(false)).ConfigureAwait(false);
            await (await Task.WhenAny(writing, _evicted.Task).WaitAsync(ending.Token).ConfigureAwait(false))
                .ConfigureAwait(false);
            if (Answers.IsSending)
            {
                // A gRPC status cannot follow a response that is only partly sent, so reset the stream instead.
                resumable?.BreakOff();
            }

            // The writing task ends only with an exception, so the memory budget must have evicted the queue. Use UNAVAILABLE,
            // because clients resume their watches after that code.
            throw new RpcException(new Status(StatusCode.Unavailable, MemoryBudget.ShortageText));
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            throw new RpcException(_oldToken.IsCancellationRequested
                ? Upstream.OldToken
                : new Status(StatusCode.Cancelled, "etcdserver: watch canceled"));
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.WhenAll(_watchers.Values.Select(watcher => watcher.EndAsync())).ConfigureAwait(false);
            if (!writing.IsCompleted && !_evicted.Task.IsCompleted && !cancellation.IsCancellationRequested)
            {
                late.CancelAfter(NoticeTime);
                await SendLastNoticesAsync(closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await closing.CancelAsync().ConfigureAwait(false);
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Records that a request to create a watch or to report progress has been answered, or has ended without an answer. This
    /// makes room for another request within <c>MaxUnanswered</c>.
    /// </summary>
    public void CountAnswer() => _unanswered.Reader.TryRead(out _);

    /// <summary>
    /// Makes the stream remove a watcher when the client's next request arrives. The watcher calls this before it queues its last
    /// response, so its id is free again for any request that follows that response.
    /// </summary>
    public void NoteEnd(Watcher watcher) => _ended.Enqueue(watcher);

    public void Dispose()
    {
        Answers.Dispose();
        foreach (Watcher watcher in _watchers.Values)
        {
            Release(watcher.Request);
        }
    }

    /// <summary>
    /// Tells the client how far its watches have got, so that it does not resume an idle one in compacted history. All watchers
    /// have ended, so no event can follow a notification.
    /// </summary>
    private async Task SendLastNoticesAsync(CancellationToken cancellation)
    {
        WatchResponse[] notices;
        lock (Delivery)
        {
            notices = [.. _watchers.Values.Select(watcher => watcher.CreateLastNotice()).OfType<WatchResponse>()];
        }

        foreach (WatchResponse notice in notices)
        {
            await Answers.AddAsync(notice, maySplit: false, cancellation).ConfigureAwait(false);
        }

        while (notices.Length > 0 && Answers.NextSending() is { } sending)
        {
            await sending.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    private async Task ReadAsync(IAsyncStreamReader<WatchRequest> requests, CancellationToken cancellation)
    {
        while (await requests.MoveNext(cancellation).ConfigureAwait(false))
        {
            while (_ended.TryDequeue(out Watcher? ended))
            {
                await ended.Running.ConfigureAwait(false);
                if (_watchers.GetValueOrDefault(ended.Id) == ended)
                {
                    await RemoveAsync(ended).ConfigureAwait(false);
                }
            }

            await HandleAsync(requests.Current, cancellation).ConfigureAwait(false);
        }
    }

    private async Task HandleAsync(WatchRequest request, CancellationToken cancellation)
    {
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                await CreateAsync(request.CreateRequest, cancellation).ConfigureAwait(false);
                break;
            case WatchRequest.RequestUnionOneofCase.CancelRequest:
                if (_watchers.TryGetValue(request.CancelRequest.WatchId, out Watcher? watcher))
                {
                    await CancelAsync(watcher, cancellation).ConfigureAwait(false);
                }

                break;
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                await _unanswered.Writer.WriteAsync(true, cancellation).ConfigureAwait(false);
                account.Supervisor.Observe("call", AnswerProgressAsync(request.ProgressRequest, cancellation));
                break;
        }
    }

    private async Task CreateAsync(WatchCreateRequest request, CancellationToken cancellation)
    {
        const long Refused = -1;
        await _unanswered.Writer.WriteAsync(true, cancellation).ConfigureAwait(false);
        CatchUpSlots.Slot slot = await shared.Slots.TakeAsync(cancellation).ConfigureAwait(false);
        string? refusal = null;
        if (request.WatchId != 0 && _watchers.ContainsKey(request.WatchId))
        {
            refusal = "mvcc: duplicate watch ID provided on the WatchStream";
        }
        else if (!TryCharge(request))
        {
            if (_watchers.Count == 0)
            {
                // A refused watch is final for its client. An ended stream is tried again, perhaps at another proxy.
                slot.Dispose();
                throw MemoryBudgetError.Error();
            }

            refusal = $"rpc error: code = ResourceExhausted desc = {MemoryBudget.ShortageText}";
        }

        if (refusal is not null)
        {
            slot.Dispose();
            CountAnswer();
            var answer = new WatchResponse
            {
                Header = new ResponseHeader(),
                WatchId = Refused,
                Created = true,
                Canceled = true,
                CancelReason = refusal,
            };
            await _allAnswered.WaitAsync(cancellation).ConfigureAwait(false);
            await Answers.AddAsync(answer, maySplit: false, cancellation).ConfigureAwait(false);
            return;
        }

        long id = request.WatchId != 0 ? request.WatchId : FreeId();
        lock (Delivery)
        {
            _watchers[id] = new Watcher(this, shared, id, request, _allAnswered, slot, cancellation);
            _allAnswered = _watchers[id].Answered;
        }
    }

    private async Task CancelAsync(Watcher watcher, CancellationToken cancellation)
    {
        // Wait until the watcher's confirmation or refusal is queued. Clients match confirmations to requests by order, so if
        // this one were missing, the client would take the next watch's confirmation for it.
        await watcher.Answered.WaitAsync(cancellation).ConfigureAwait(false);
        ResponseHeader header = await RemoveAsync(watcher).ConfigureAwait(false);
        if (watcher.IsCreated)
        {
            var end = new WatchResponse { Header = header, WatchId = watcher.Id, Canceled = true };
            await Answers.AddAsync(end, maySplit: false, cancellation).ConfigureAwait(false);
        }
    }

    /// <inheritdoc cref="Watcher.EndAsync"/>
    private async Task<ResponseHeader> RemoveAsync(Watcher watcher)
    {
        lock (Delivery)
        {
            _watchers.Remove(watcher.Id);
        }

        ResponseHeader header = await watcher.EndAsync().ConfigureAwait(false);
        Release(watcher.Request);
        return header;
    }

    private bool TryCharge(WatchCreateRequest request)
    {
        if (!_watcherMemory.TryCharge(Watcher.SizeOf(request)))
        {
            return false;
        }

        bool fits = shared.Charges.TryAdd(SharedWatches.KeyOf(caller, request), account);
        _watcherMemory.Release(fits ? 0 : Watcher.SizeOf(request));
        return fits;
    }

    private void Release(WatchCreateRequest request)
    {
        _watcherMemory.Release(Watcher.SizeOf(request));
        shared.Charges.Remove(SharedWatches.KeyOf(caller, request));
    }

    private long FreeId()
    {
        while (_watchers.ContainsKey(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    private async Task AnswerProgressAsync(WatchProgressRequest request, CancellationToken cancellation)
    {
        try
        {
            Watcher[] named = [.. ProgressRequestTargets.IdsOf(request).Select(_watchers.GetValueOrDefault).OfType<Watcher>()
                .Distinct()];
            await (named.Length == 0 ? SendProgressAsync([.. _watchers.Values], cancellation)
                : Task.WhenAll(named.Select(watcher => SendProgressAsync(watcher, cancellation)))).ConfigureAwait(false);
        }
        finally
        {
            CountAnswer();
        }
    }

    /// <summary>
    /// Sends a progress notification for one watcher. It sends none if the watcher has not joined a shared watch because it is
    /// still catching up, if the member does not answer in time, or if the notice would be older than what the client has.
    /// </summary>
    private async Task SendProgressAsync(Watcher watcher, CancellationToken cancellation)
    {
        if (watcher.Joined is { } joined && await joined.ProgressAsync(cancellation).ConfigureAwait(false) is { } header)
        {
            lock (Delivery)
            {
                if (_watchers.GetValueOrDefault(watcher.Id) == watcher && watcher.Joined is not null
                    && watcher.Reported <= watcher.Reached)
                {
                    QueueNotice(header, watcher.Id, watcher.Reached, [watcher]);
                }
            }
        }
    }

    /// <summary>
    /// Sends the revision up to which all watchers of the stream have received their events. Sends nothing if one of them has not
    /// joined a shared watch because it is still catching up (spec 02 §7.5), or if a member does not answer in time.
    /// </summary>
    private async Task SendProgressAsync(Watcher[] watchers, CancellationToken cancellation)
    {
        SharedWatch?[] joined = [.. watchers.Select(watcher => watcher.Joined).Distinct()];
        if (joined.Length == 0 || joined.Contains(null))
        {
            return;
        }

        ResponseHeader?[] progress = await Task.WhenAll(joined.Select(watch => watch!.ProgressAsync(cancellation)))
            .ConfigureAwait(false);
        if (progress.Contains(null))
        {
            return;
        }

        // The client applies the notice to all its watchers, including those that it has created since the request. So check the
        // current set of watchers, not the one that was passed in.
        lock (Delivery)
        {
            if (_watchers.Count > 0 && _watchers.Values.All(watcher => watcher.Joined is not null))
            {
                QueueProgress(progress[0]!);
            }
        }
    }

    /// <summary>
    /// Queues a progress notice for the whole stream, or else one for each watcher. A client resumes its watches after the
    /// revision of a notice. If that revision were above a watcher's <see cref="Watcher.Reached"/>, the client could skip events;
    /// if it were below its <see cref="Watcher.Reported"/>, it would get events twice. Shared watches advance independently, so
    /// during steady writes there may never be one revision that suits all watchers.
    /// </summary>
    private void QueueProgress(ResponseHeader header)
    {
        const long AllWatchers = -1;
        long common = _watchers.Values.Min(watcher => watcher.Reached);
        if (_watchers.Values.All(watcher => watcher.Reported <= common))
        {
            QueueNotice(header, AllWatchers, common, [.. _watchers.Values]);
            return;
        }

        foreach (Watcher watcher in _watchers.Values.Where(watcher => watcher.Reported <= watcher.Reached))
        {
            QueueNotice(header, watcher.Id, watcher.Reached, [watcher]);
        }
    }

    private void QueueNotice(ResponseHeader header, long id, long revision, Watcher[] covered)
    {
        if (Answers.TryAdd(new WatchResponse { Header = new(header) { Revision = revision }, WatchId = id }, maySplit: false))
        {
            Array.ForEach(covered, watcher => watcher.Reported = revision);
        }
    }

    private Task WriteAsync(IServerStreamWriter<WatchResponse> responses, CancellationToken cancellation) =>
        Answers.SendAllAsync(async (response, maySplit) =>
        {
            foreach (WatchResponse part in maySplit ? WatchFragments.Of(response) : [response])
            {
                await responses.WriteAsync(part, cancellation).ConfigureAwait(false);
            }
        }, cancellation);
}
