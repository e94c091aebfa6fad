using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Watching;

/// <summary>
/// One watcher of a client. It starts with its own watch at a member, which checks the permissions and delivers the older events.
/// Once it is up to date, it joins the shared watch of its range. If the client reads too slowly for the shared watch, the
/// watcher leaves it and catches up with its own watch again. If memory is short, it closes its own watch and opens it again
/// later.
/// </summary>
internal sealed class Watcher
{
    private const long Refused = -1;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan s_maxPause = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_shortagePause = TimeSpan.FromMilliseconds(500);

    private readonly ClientWatchStream _stream;
    private readonly SharedWatches _shared;
    private readonly WatchCreateRequest _request;
    private readonly CancellationTokenSource _ending;
    private readonly Task _turn;
    private readonly TaskCompletionSource _answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ResponseHeader _header = new();
    private bool _hasFallenBehind;
    private bool _isCanceled;
    private CatchUpSlots.Slot? _slot;

    /// <summary>
    /// The revision below which the client wants no event, or has it already. Unlike <see cref="Next"/>, it ignores progress
    /// reports, because old versions of etcd send those ahead of the events that they cover (spec 02 §7.5).
    /// </summary>
    private long _firstWanted;

    /// <param name="turn">Completes when all earlier watchers of the stream are <see cref="Answered"/>.</param>
    /// <param name="slot">
    /// The permission to open this watcher's first own watch at a member. The stream takes these slots in the order of the
    /// requests. In any other order, later watchers could hold all slots while they wait for the confirmation of an earlier one
    /// that has none.
    /// </param>
    public Watcher(ClientWatchStream stream, SharedWatches shared, long id, WatchCreateRequest request, Task turn,
        CatchUpSlots.Slot slot, CancellationToken cancellation)
    {
        (_slot, _firstWanted, Reported) = (slot, request.StartRevision, request.StartRevision - 1);
        (_stream, _shared, Id, _request, _turn, Next) = (stream, shared, id, request, turn, request.StartRevision);
        _ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Running = Task.Run(RunAsync, CancellationToken.None);
        stream.Account.Supervisor.Require("watches", Running);
    }

    public long Id { get; }

    /// <summary>Completes when the watcher has ended and queues no further responses.</summary>
    public Task Running { get; }

    /// <summary>Completes when the watcher has queued its confirmation or refusal, or has ended without one.</summary>
    public Task Answered => _answered.Task;

    /// <summary>
    /// Whether the response that confirms the watch has been queued for the client. It stays true from then on.
    /// </summary>
    public bool IsCreated { get; private set; }

    public WatchCreateRequest Request => _request;

    /// <summary>
    /// The first revision whose events are not queued for the client yet; 0 while a watch without a start revision is
    /// unconfirmed. Only one side changes it at a time: the watcher itself, or the shared watch while the watcher belongs to it.
    /// </summary>
    public long Next { get; private set; }

    /// <summary>
    /// The revision up to which all events of this watcher have been queued for the client, as far as the responses of members
    /// prove it; 0 before the first such response.
    /// </summary>
    public long Reached { get; private set; }

    /// <summary>
    /// The revision after which the client would resume: that of the last event or progress notice queued for it. Before those,
    /// it is the revision before the start revision, or the revision of the confirmation if the request named no start.
    /// </summary>
    public long Reported { get; set; }

    /// <summary>
    /// The shared watch that the watcher has joined; null while it catches up on its own. It is not reset when the watcher ends.
    /// </summary>
    public SharedWatch? Joined { get; private set; }

    /// <summary>
    /// Completed when the shared watch has ended or has dropped this watcher, which then catches up on a watch of its own.
    /// </summary>
    public TaskCompletionSource Left { get; set; } = new();

    /// <summary>
    /// Returns the approximate memory of a watcher in bytes. The request counts three times, because its keys are also in the
    /// copies of it that are made for the member.
    /// </summary>
    public static long SizeOf(WatchCreateRequest request) => 1024 + (3L * request.CalculateSize());

    /// <summary>Delivers a response of the shared watch. Returns false if the client's queue has no room for it.</summary>
    public bool TryDeliver(WatchResponse response)
    {
        lock (_stream.Delivery)
        {
            WatchResponse? own = Select(response);
            if (own is not null && !_stream.Answers.TryAdd(own, _request.Fragment))
            {
                // The watcher must catch up from these events, even if a progress report has overtaken them.
                if (own.Events.Count > 0)
                {
                    Next = own.Events[0].Kv.ModRevision;
                }

                return false;
            }

            Advance(response, own);
            return true;
        }
    }

    /// <summary>Takes the word of the shared watch that the range has had no further event up to a revision.</summary>
    public void SkipTo(long revision)
    {
        lock (_stream.Delivery)
        {
            (Reached, Next) = (Math.Max(Reached, revision), Math.Max(Next, revision + 1));
        }
    }

    /// <summary>
    /// Returns the progress notification for a watcher that has ended with its stream. It is null unless the client has asked
    /// for notifications, and this one is later than all that it has got. In particular, none has the revision of the last
    /// event, because jetcd and older Go clients resume at that revision, and would get the event again.
    /// </summary>
    public WatchResponse? CreateLastNotice()
    {
        // Next is lower if an old member's report has overtaken events that the queue had no room for.
        long revision = Math.Min(Reached, Next - 1);
        return IsCreated && !_isCanceled && _request.ProgressNotify && revision > Reported
            ? new WatchResponse { Header = new(_header) { Revision = revision }, WatchId = Id }
            : null;
    }

    /// <summary>Ends the watcher. Returns the header of the last response that it has received.</summary>
    public async Task<ResponseHeader> EndAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await Running.ConfigureAwait(false);
        _ending.Dispose();
        return _header;
    }

    /// <summary>
    /// Returns the revision up to which a watch has delivered all its events with this response: that of the last event, or that
    /// of the header if there is none.
    /// </summary>
    private static long RevisionOf(WatchResponse response) =>
        response.Events.Count > 0 ? response.Events[^1].Kv.ModRevision : response.Header.Revision;

    private async Task RunAsync()
    {
        try
        {
            while (await CatchUpAsync().ConfigureAwait(false))
            {
                Joined!.Start();
                await Left.Task.WaitAsync(_ending.Token).ConfigureAwait(false);
                Joined.Leave(this);
                lock (_stream.Delivery)
                {
                    (Joined, _hasFallenBehind) = (null, true);
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The client has cancelled the watch, or its stream has ended.
        }
        catch (Exception error)
        {
            // Whatever the error is, the client must learn that it gets no more events.
            await SendEndAsync(new WatchResponse { Header = _header, Canceled = true, CancelReason = error.Message })
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            Joined?.Start();
            Joined?.Leave(this);
            if (!IsCreated)
            {
                NoteAnswer();
            }
        }
    }

    /// <summary>
    /// Delivers events from a watch of its own at a member, until the watcher has joined the shared watch. Returns false if the
    /// member has cancelled the watch instead.
    /// </summary>
    private async Task<bool> CatchUpAsync()
    {
        while (true)
        {
            // Wait until the client has taken a response. Fetching more events is pointless while its queue does not move.
            if (IsCreated && _stream.Answers.NextSending() is { } sending)
            {
                await sending.WaitAsync(_ending.Token).ConfigureAwait(false);
            }

            using (CatchUpSlots.Slot slot = _slot ?? await _shared.Slots.TakeAsync(_ending.Token).ConfigureAwait(false))
            using (ResponseMemory memory = ResponseMemory.Current = new ResponseMemory(_stream.Account, _ending.Token))
            {
                _slot = null;
                try
                {
                    return await ReadOwnWatchAsync(memory, slot).ConfigureAwait(false);
                }
                catch (OperationCanceledException) when (memory.WasEvicted)
                {
                    // The memory budget has cancelled the watch at the member to free memory. Nothing is lost, because the next
                    // watch starts at the first revision that was not queued.
                }
            }

            await Task.Delay(s_shortagePause * (1 + Random.Shared.NextDouble()), _ending.Token).ConfigureAwait(false);
        }
    }

    private async Task<bool> ReadOwnWatchAsync(ResponseMemory memory, CatchUpSlots.Slot slot)
    {
        WatchCreateRequest request = SharedWatches.Comparable(_request);
        request.StartRevision = Next;
        var channel = new OwnWatchChannel(_stream.Client.Options.TimeProvider) { LeavesSilentMember = true };
        using var reader = new WatchReader(_stream.Client, request, memory.Token, channel, _stream.Headers)
        {
            ReportsCreation = true,
            RunsWithoutLeader = !RequireLeaderEnforcer.IsRequiredBy(_stream.Headers),
        };
        using var caughtUp = CancellationTokenSource.CreateLinkedTokenSource(memory.Token);
        Task asking = Task.CompletedTask;
        try
        {
            while (true)
            {
                WatchResponse response = await reader.ReadAsync().ConfigureAwait(false);
                slot.NoteResponse();
                if (response.Canceled)
                {
                    if (IsCreated ? ClusterConnection.NeedsLogin(response.CancelReason, _stream.Caller)
                        : ClusterConnection.IsStale(response.CancelReason) && _stream.HasBecomeIdle())
                    {
                        _stream.EndForOldToken();
                        return false;
                    }

                    await SendEndAsync(response.Clone()).ConfigureAwait(false);
                    return false;
                }

                if (response.Created)
                {
                    await ConfirmAsync(response).ConfigureAwait(false);
                    asking = AskAsync(reader, slot, caughtUp.Token);
                    if (request.StartRevision > response.Header.Revision + 1)
                    {
                        // The watch starts at a future revision and may get no response for a long time, so free its slot for
                        // others.
                        slot.Dispose();
                    }

                    bool startsNow = !_hasFallenBehind && request.StartRevision == response.Header.Revision + 1;
                    if (request.StartRevision != 0 && !startsNow)
                    {
                        // Do not join the shared watch yet: only the response after the confirmation shows whether the start
                        // revision was compacted.
                        continue;
                    }
                }
                else
                {
                    WatchResponse? own = Select(response);
                    if (own is not null && !_stream.Answers.TryAdd(own, _request.Fragment))
                    {
                        using IDisposable window = memory.HoldWindow();
                        await _stream.Answers.AddAsync(own, _request.Fragment, memory.Token).ConfigureAwait(false);
                    }

                    memory.Release();
                    Advance(response, own);
                }

                // A watcher that has fallen behind may join again only when it has reached the member's current revision. A
                // shared watch does not wait for a slow client, and would otherwise drop it again after a few responses.
                bool mayJoin = !_hasFallenBehind || Next > response.Header.Revision;
                if (mayJoin && _shared.TryJoin(this, _stream, _request) is { } joined)
                {
                    Joined = joined;
                    return true;
                }
            }
        }
        finally
        {
            await caughtUp.CancelAsync().ConfigureAwait(false);
            await asking.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Queues the watcher's last response: a refusal if it was never confirmed, and otherwise a cancellation with its id. A
    /// refusal has no id, so a client that already has the watch would ignore it.
    /// </summary>
    private async Task SendEndAsync(WatchResponse end)
    {
        _isCanceled = true;
        await _turn.WaitAsync(_ending.Token).ConfigureAwait(false);
        (end.Created, end.WatchId) = IsCreated ? (false, Id) : (true, Refused);

        // As at a member, a watcher that was cancelled by a compaction keeps its id until the client cancels it too (spec 02
        // §7.4). Clients do not cancel a watcher that ended for any other reason, so the stream must remove those.
        if (!IsCreated || end.CompactRevision == 0)
        {
            _stream.NoteEnd(this);
        }

        await _stream.Answers.AddAsync(end, maySplit: false, _ending.Token).ConfigureAwait(false);
    }

    /// <summary>
    /// Sends the client the confirmation of its watch. Only the first watch at a member leads to one; the client does not learn
    /// of those that are opened later to catch up.
    /// </summary>
    private async Task ConfirmAsync(WatchResponse response)
    {
        if (!IsCreated)
        {
            WatchResponse created = response.Clone();
            created.WatchId = Id;
            await _turn.WaitAsync(_ending.Token).ConfigureAwait(false);
            await _stream.Answers.AddAsync(created, maySplit: false, _ending.Token).ConfigureAwait(false);
            (IsCreated, _stream.HasWatched, _header) = (true, true, response.Header);
            if (Next == 0)
            {
                Advance(response, created);
                _firstWanted = Next;
            }

            NoteAnswer();
        }
    }

    private void NoteAnswer()
    {
        _answered.SetResult();
        _stream.CountAnswer();
    }

    /// <summary>
    /// Requests progress reports at growing intervals. Without them, a range without changes would never show that the watcher is
    /// up to date. A member whose report would skip the history is not asked. The watcher then keeps its own watch until it gets
    /// an event or a periodic notification.
    /// </summary>
    private async Task AskAsync(WatchReader reader, CatchUpSlots.Slot slot, CancellationToken cancellation)
    {
        try
        {
            for (TimeSpan pause = s_firstPause; ; pause = DoublingPause.After(pause, s_maxPause))
            {
                await Task.Delay(pause, cancellation).ConfigureAwait(false);
                if (reader.Endpoint is not { } asked)
                {
                    continue;
                }

                bool? isOrdered = await _shared.Progress.IsOrderedAsync(_stream, asked).WaitAsync(cancellation)
                    .ConfigureAwait(false);
                if (isOrdered == false)
                {
                    // Without a request, no missing answer could show that this member has gone silent.
                    asked.CheckIfQuiet();
                    slot.Dispose();
                }
                else if (isOrdered == true && reader.Endpoint == asked)
                {
                    await reader.RequestProgressAsync().ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The watcher is closing its own watch, so it needs no more reports.
        }
    }

    /// <summary>
    /// Builds the response for this watcher's client, with the events that it does not have yet. Returns null if there are none,
    /// unless the response is a periodic progress notification and the client has asked for those. An answer to a progress
    /// request, which has the watch id -1, is not passed on.
    /// </summary>
    private WatchResponse? Select(WatchResponse response)
    {
        const long AskedFor = -1;
        List<Event> events = [.. response.Events.Where(change => change.Kv.ModRevision >= _firstWanted)];

        // After the watch has moved to a member that lags, a progress notice can be older than the last revision reported to the
        // client. Such a notice is dropped.
        bool isProgress = response.Events.Count == 0 && response.WatchId != AskedFor && _request.ProgressNotify
            && response.Header.Revision >= Reported;
        return events.Count == 0 && !isProgress ? null
            : new WatchResponse { Header = response.Header, WatchId = Id, Events = { events } };
    }

    /// <param name="queued">The part of the response that was queued for the client; null if none was.</param>
    private void Advance(WatchResponse response, WatchResponse? queued)
    {
        _header = response.Header;
        Reached = Math.Max(Reached, RevisionOf(response));
        Reported = queued is null ? Reported : RevisionOf(queued);
        Next = Math.Max(Next, RevisionOf(response) + 1);
        if (queued is { Events.Count: > 0 })
        {
            Next = _firstWanted = RevisionOf(queued) + 1;
        }
    }
}
