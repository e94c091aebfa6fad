using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Client.Receiving;
using Quorate.Client.Watching;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>
/// The proxy serves the watchers of the same keys from one shared watch on a member. These tests check how watchers join and
/// leave a shared watch. Each test plays both the client and the member.
/// </summary>
public sealed class SharedWatchTests : IAsyncLifetime
{
    private const int Slots = 64;
    private const long NoId = -1;

    /// <summary>A value size in bytes, so large that the proxy's queue for a client has room for only one such value.</summary>
    private const int LargeValue = 3_000_000;

    private static readonly WatchRequest s_progress = new() { ProgressRequest = new() };

    private readonly CancellationTokenSource _ending = new(TimeSpan.FromMinutes(1));
    private readonly ScriptedMember _member = new();
    private readonly VersionedMember _status = new();
    private readonly ScriptedCall _call = new();
    private readonly WatchResponseRecorder _upstream = new();
    private readonly Account _account = new Accounts(1 << 30).Create();
    private readonly FakeTimeProvider _time = new();

    /// <summary>The clock of the proxy's client for the member, by which shared watches request progress.</summary>
    private readonly FakeTimeProvider _clientTime = new();
    private FullMemory? _memory;
    private CatchUpSlots _slots = null!;
    private FakeServer _server = null!;
    private EtcdClient _client = null!;
    private ClientWatchStream _stream = null!;
    private Task _running = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(_member, _status, new LeaderHealth(() => _member.HasLeader));
        _client = new EtcdClient(Patient.Options with
        {
            Endpoints = [_server.Endpoint],
            TimeProvider = _clientTime,
            Interceptors = [_upstream],
            FindResponseBudget = () => _memory,
        });
        _slots = new CatchUpSlots(Slots, _time);
        var shared = new SharedWatches(new ProxyMetrics()) { Slots = _slots, Time = _time };
        _stream = new ClientWatchStream(_client, shared, [], "", _account);
        _running = _stream.RunAsync(_call, _call, _ending.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stream.Dispose();
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        _ending.Dispose();
        await Eventually.HoldsAsync(() => _account.Budget.Calls.Used == 0);
    }

    [Fact]
    public async Task The_proxy_replaces_a_shared_watch_with_an_unshared_one_when_its_only_watcher_falls_behind()
    {
        MemberStream shared = await JoinAsync(id: 1);
        await shared.Responses.WriteAsync(Change(3, LargeValue));
        await shared.Responses.WriteAsync(Change(4, LargeValue));
        await shared.Closed.WaitAsync(_ending.Token);
        await ExpectChangeAsync(3);

        MemberStream own = await AcceptAsync(startRevision: 4);
        foreach (long revision in (long[])[4, 5, 6])
        {
            WatchResponse old = Change(revision);
            old.Header.Revision = 6;
            await own.Responses.WriteAsync(old);
            await ExpectChangeAsync(revision);
        }

        await AcceptAsync(startRevision: 7);
    }

    /// <summary>The watcher is created between the progress request and the member's response.</summary>
    [Fact]
    public async Task The_proxy_withholds_a_progress_response_if_a_new_watcher_is_still_catching_up()
    {
        MemberStream shared = await JoinAsync(id: 1);
        await ExpectProgressAsync(shared);
        Send(s_progress);
        Assert.True(await shared.Requests.MoveNext(_ending.Token));
        Create(id: 2, startRevision: 1);
        MemberStream own = await AcceptAsync(startRevision: 1);
        Assert.True(await NextAsync() is { WatchId: 2, Created: true });

        await shared.Responses.WriteAsync(Progress(2));
        await shared.Responses.WriteAsync(Change(3));
        await ExpectChangeAsync(3);
        await own.Responses.WriteAsync(Change(1));
        await ExpectChangeAsync(1);
    }

    /// <summary>Also checks that the proxy still answers progress requests afterwards.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task The_proxy_frees_the_watch_id_when_the_member_refuses_to_create_a_watch(long nextId)
    {
        Create(id: 1, startRevision: 0);
        MemberStream refusing = await _member.Streams.Reader.ReadAsync(_ending.Token);
        await refusing.Responses.WriteAsync(
            new WatchResponse { Header = new(), WatchId = NoId, Created = true, Canceled = true, CancelReason = "refused" });
        Assert.True(await NextAsync() is { WatchId: NoId, Created: true, Canceled: true, CancelReason: "refused" });

        await ExpectProgressAsync(await JoinAsync(nextId));
    }

    /// <summary>Also checks that the proxy still answers progress requests afterwards.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task The_proxy_frees_the_watch_id_when_the_member_cancels_a_running_watch(long nextId)
    {
        await CancelAtMemberAsync(new WatchResponse { Header = new(), Canceled = true, CancelReason = "permission denied" });
        Assert.True(await NextAsync() is { WatchId: 1, Created: false, Canceled: true, CancelReason: "permission denied" });

        await ExpectProgressAsync(await JoinAsync(nextId));
    }

    /// <summary>
    /// An etcd server also keeps the watch id reserved after it cancels a watch because of a compaction (spec 02 §7.4).
    /// </summary>
    [Fact]
    public async Task The_id_of_a_compacted_watch_stays_reserved_until_the_client_cancels_the_watch()
    {
        await CancelAtMemberAsync(new WatchResponse { Header = new(), Canceled = true, CompactRevision = 9 });
        Assert.True(await NextAsync() is { WatchId: 1, Canceled: true, CompactRevision: 9 });

        Create(id: 1, startRevision: 0);
        Assert.True(await NextAsync() is { WatchId: NoId, Created: true, Canceled: true });
        Send(new WatchRequest { CancelRequest = new() { WatchId = 1 } });
        Assert.True(await NextAsync() is { WatchId: 1, Canceled: true, CompactRevision: 0 });
        await ExpectProgressAsync(await JoinAsync(id: 1));
    }

    [Fact]
    public async Task The_proxy_moves_a_watcher_from_a_shared_to_an_unshared_watch_after_a_malformed_response()
    {
        MemberStream shared = await JoinAsync(id: 1);
        await shared.Responses.WriteAsync(new WatchResponse { Header = null });

        MemberStream own = await AcceptAsync(startRevision: 3);
        await own.Responses.WriteAsync(Change(3));
        await ExpectChangeAsync(3);
        await shared.Closed.WaitAsync(_ending.Token);
    }

    [Fact]
    public async Task The_proxy_cancels_a_clients_watch_if_the_member_sends_a_malformed_response_on_an_unshared_watch()
    {
        Create(id: 1, startRevision: 1);
        MemberStream own = await AcceptAsync(startRevision: 1);
        Assert.True(await NextAsync() is { WatchId: 1, Created: true });
        await own.Responses.WriteAsync(new WatchResponse { Header = null });

        Assert.True(await NextAsync() is { WatchId: 1, Canceled: true, CancelReason.Length: > 0 });
        await ExpectProgressAsync(await JoinAsync(id: 1));
    }

    [Fact]
    public async Task Earlier_watches_get_events_and_can_be_cancelled_while_the_member_does_not_confirm_a_new_one()
    {
        MemberStream shared = await JoinAsync(id: 1);
        Create(id: 2, startRevision: 1);
        await _member.Streams.Reader.ReadAsync(_ending.Token);

        await shared.Responses.WriteAsync(Change(3));
        await ExpectChangeAsync(3);
        Send(new WatchRequest { CancelRequest = new() { WatchId = 1 } });
        Assert.True(await NextAsync() is { WatchId: 1, Canceled: true });
    }

    [Fact]
    public async Task When_memory_is_short_the_proxy_refuses_a_new_range_but_not_another_watcher_of_a_known_one()
    {
        MemberStream shared = await JoinAsync(id: 1);
        using Reservation taken = _account.Reserve(evict: null);
        Assert.True(taken.TryAdd(_account.Budget.Limit / 5 * 3));

        Send(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("other") } });
        Assert.EndsWith(MemoryBudget.ShortageText, (await NextAsync()).CancelReason);
        await shared.Responses.WriteAsync(Change(3, LargeValue));
        await ExpectChangeAsync(3);
        Create(id: 2, startRevision: 0);
        await AcceptAsync(startRevision: 0);
        Assert.True(await NextAsync() is { WatchId: 2, Created: true, Canceled: false });
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1000)]
    public async Task A_watcher_that_never_catches_up_gives_its_slot_to_the_next(long startRevision)
    {
        await Task.WhenAll(Enumerable.Range(1, Slots - 1).Select(_ => _slots.TakeAsync(_ending.Token)));
        Create(id: 1, startRevision);
        await AcceptAsync(startRevision);
        Assert.True(await NextAsync() is { WatchId: 1, Created: true });

        Task next = _slots.TakeAsync(_ending.Token);
        if (startRevision == 1)
        {
            Assert.False(next.IsCompleted);
            _time.Advance(CatchUpSlots.MaxHold);
        }

        await next;
    }

    [Fact]
    public async Task Each_watcher_gets_its_own_notice_if_an_event_has_overtaken_the_progress_of_another_range()
    {
        MemberStream busy = await JoinAsync(id: 1), quiet = await JoinAsync(id: 2, key: "quiet");
        Send(s_progress);
        Assert.True(await busy.Requests.MoveNext(_ending.Token) && await quiet.Requests.MoveNext(_ending.Token));
        await busy.Responses.WriteAsync(Progress(3));
        await busy.Responses.WriteAsync(Change(4));
        await ExpectChangeAsync(4);

        await quiet.Responses.WriteAsync(Progress(3));

        Assert.Equal(new WatchResponse(Progress(4)) { WatchId = 1 }, await NextAsync());
        Assert.Equal(new WatchResponse(Progress(3)) { WatchId = 2 }, await NextAsync());
    }

    [Fact]
    public async Task A_requested_notice_does_not_go_back_to_the_revision_of_a_lagging_member()
    {
        MemberStream shared = await JoinAsync(id: 1);
        Send(s_progress);
        Assert.True(await shared.Requests.MoveNext(_ending.Token));

        await shared.Responses.WriteAsync(Progress(1));

        Assert.Equal(Progress(2), await NextAsync());
    }

    [Fact]
    public async Task Events_that_a_progress_report_has_overtaken_are_delivered_once()
    {
        MemberStream shared = await JoinAsync(id: 1);

        foreach (WatchResponse response in (WatchResponse[])[Progress(4), Change(3), Change(3), Change(4), Change(5)])
        {
            await shared.Responses.WriteAsync(response);
        }

        await ExpectChangeAsync(3);
        await ExpectChangeAsync(4);
        await ExpectChangeAsync(5);
    }

    [Fact]
    public async Task A_slow_watcher_catches_up_from_the_events_that_a_progress_report_has_overtaken()
    {
        MemberStream shared = await JoinAsync(id: 1);
        foreach (WatchResponse response in (WatchResponse[])[Progress(9), Change(3, LargeValue), Change(4, LargeValue)])
        {
            await shared.Responses.WriteAsync(response);
        }

        await shared.Closed.WaitAsync(_ending.Token);
        await ExpectChangeAsync(3);

        await AcceptAsync(startRevision: 4);
    }

    /// <summary>The old member would answer with its current revision, and the watcher would skip the history.</summary>
    [Fact]
    public async Task A_watcher_that_catches_up_asks_for_progress_only_once_the_member_orders_its_reports()
    {
        _status.Version = "3.4.23";
        Create(id: 1, startRevision: 1);
        MemberStream own = await AcceptAsync(startRevision: 1);
        Assert.True(await NextAsync() is { Created: true });
        Task<bool> request = own.Requests.MoveNext(_ending.Token);

        // The second question follows the whole handling of the first answer.
        await Eventually.HoldsAsync(() =>
        {
            _time.Advance(ProgressSupport.Lifetime);
            return _status.Questions >= 2 || request.IsCompleted;
        });
        Assert.False(request.IsCompleted);

        _status.Version = "3.4.25";
        _time.Advance(ProgressSupport.Lifetime);
        Assert.True(await request);
        await own.Responses.WriteAsync(Progress(7));
        await AcceptAsync(startRevision: 8);
    }

    [Fact]
    public async Task A_watcher_that_starts_at_the_next_revision_shares_a_watch_without_a_report()
    {
        _status.Version = "3.4.23";
        Create(id: 1, startRevision: 2);
        MemberStream own = await AcceptAsync(startRevision: 2);
        Assert.True(await NextAsync() is { Created: true });

        await own.Closed.WaitAsync(_ending.Token);
        MemberStream shared = await AcceptAsync(startRevision: 2);
        await shared.Responses.WriteAsync(Change(2));
        await ExpectChangeAsync(2);
    }

    [Fact]
    public async Task A_progress_request_that_names_a_watcher_waits_for_no_other_range()
    {
        await JoinAsync(id: 1);
        MemberStream named = await JoinAsync(id: 2, key: "named");
        Send(ProgressRequestTargets.RequestFor([2, 2, 99]));
        Assert.True(await named.Requests.MoveNext(_ending.Token));

        await named.Responses.WriteAsync(Progress(3));

        Assert.Equal(new WatchResponse(Progress(3)) { WatchId = 2 }, await NextAsync());
    }

    [Fact]
    public async Task Progress_requests_that_find_one_in_flight_share_the_next()
    {
        MemberStream shared = await JoinAsync(id: 1);
        Array.ForEach([s_progress, s_progress, s_progress], Send);

        // The refusal of a duplicate id shows that the proxy has read the requests.
        Create(id: 1, startRevision: 0);
        Assert.True((await NextAsync()).Canceled);
        Assert.True(await shared.Requests.MoveNext(_ending.Token));
        await shared.Responses.WriteAsync(Progress(3));
        Assert.Equal(Progress(3), await NextAsync());
        Assert.True(await shared.Requests.MoveNext(_ending.Token));
        await shared.Responses.WriteAsync(Progress(4));

        Assert.Equal((Progress(4), Progress(4)), (await NextAsync(), await NextAsync()));
    }

    [Fact]
    public async Task A_periodic_notice_of_a_lagging_member_is_dropped()
    {
        MemberStream shared = await JoinAsync(id: 1, notifies: true);

        await shared.Responses.WriteAsync(new WatchResponse(Progress(1)) { WatchId = 0 });
        await shared.Responses.WriteAsync(new WatchResponse(Progress(2)) { WatchId = 0 });

        Assert.Equal(new WatchResponse(Progress(2)) { WatchId = 1 }, await NextAsync());
    }

    [Fact]
    public async Task A_watch_starts_without_a_leader_and_requires_one_again_when_the_member_has_one()
    {
        _member.HasLeader = false;
        await JoinAsync(id: 1);

        _member.HasLeader = true;

        await PassTimeAsync(TimeSpan.FromMilliseconds(10), until: () => _member.Streams.Reader.Count > 0);
        MemberStream resumed = await AcceptAsync(startRevision: 3);
        Assert.True(resumed.RequiresLeader);
        await resumed.Responses.WriteAsync(Change(3));
        await ExpectChangeAsync(3);
    }

    [Fact]
    public async Task A_stream_whose_first_watch_finds_no_memory_ends_so_that_its_client_tries_again()
    {
        using Reservation taken = _account.Reserve(evict: null);
        Assert.True(taken.TryAdd(_account.Budget.Limit / 5 * 3));

        Create(id: 1, startRevision: 0);

        Assert.Contains(MemoryBudget.ShortageText, (await Assert.ThrowsAnyAsync<Exception>(() => _running)).Message);
    }

    [Fact]
    public async Task A_stream_that_has_outlived_its_token_ends_only_when_that_disturbs_no_watch()
    {
        await JoinAsync(id: 1);
        await RefuseAsync(id: 2);
        Assert.True(await NextAsync() is { Created: true, Canceled: true });
        Send(new WatchRequest { CancelRequest = new() { WatchId = 1 } });
        await NextAsync();

        await RefuseAsync(id: 3);

        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => _running)).StatusCode);

        async Task RefuseAsync(long id)
        {
            const string Reason = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
            Create(id, startRevision: 0);
            await (await _member.Streams.Reader.ReadAsync(_ending.Token)).Responses
                .WriteAsync(new() { Header = new(), WatchId = NoId, Created = true, Canceled = true, CancelReason = Reason });
        }
    }

    /// <summary>The connection stays healthy, as behind a load balancer.</summary>
    [Fact]
    public async Task An_idle_watch_leaves_a_member_that_answers_no_request()
    {
        MemberStream silent = await JoinAsync(id: 1, echoesId: true);
        int opened = _upstream.Streams;

        await PassTimeAsync(SilentStreamCheck.Step, until: () => _upstream.Streams > opened);
        await silent.Closed.WaitAsync(_ending.Token);

        MemberStream resumed = await AcceptAsync(startRevision: 3);
        await resumed.Responses.WriteAsync(Change(3));
        await ExpectChangeAsync(3);
    }

    [Fact]
    public async Task A_member_is_not_silent_while_its_response_waits_for_the_memory_of_the_proxy()
    {
        _memory = new FullMemory();
        MemberStream shared = await JoinAsync(id: 1, echoesId: true);
        await shared.Responses.WriteAsync(Change(3, size: 20_000));
        CancellationToken call = await _memory.Waiting.Task.WaitAsync(_ending.Token);
        _clientTime.Advance(SilentStreamCheck.Step);
        Assert.True(await shared.Requests.MoveNext(_ending.Token));

        for (int step = 0; step < 30; step++)
        {
            _clientTime.Advance(SilentStreamCheck.Step);
        }

        Assert.False(call.IsCancellationRequested);
        _memory.Room.SetResult();
        await ExpectChangeAsync(3);

        // Once the proxy reads again, silence counts.
        int opened = _upstream.Streams;
        await PassTimeAsync(SilentStreamCheck.Step, until: () => _upstream.Streams > opened);
    }

    [Fact]
    public async Task The_refusal_of_a_probe_does_not_end_the_watch()
    {
        MemberStream shared = await JoinAsync(id: 1, echoesId: true);

        await shared.Responses.WriteAsync(Refusal("mvcc: watcher range is empty"));
        await shared.Responses.WriteAsync(Change(3));

        await ExpectChangeAsync(3);
    }

    /// <summary>Watcher 2 has had its last event at the revision that the proxy knows, and watcher 3 takes no notices.</summary>
    [Fact]
    public async Task Before_a_stream_ends_for_its_token_each_watcher_gets_the_progress_that_is_new_to_it()
    {
        MemberStream[] shared =
        [
            await JoinAsync(id: 1, "idle", notifies: true, echoesId: true),
            await JoinAsync(id: 2, "changed", notifies: true, echoesId: true),
            await JoinAsync(id: 3, "without notices", echoesId: true),
        ];
        await shared[1].Responses.WriteAsync(Change(7));
        await ExpectChangeAsync(7);
        await ReportAsync(7, shared);

        _stream.EndForOldToken();

        Assert.Equal(new WatchResponse(Progress(7)) { WatchId = 1 }, await NextAsync());
        Assert.Same(_running, await Task.WhenAny(_running, NextAsync().AsTask()));
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => _running)).StatusCode);
    }

    [Fact]
    public async Task A_client_that_does_not_read_delays_the_end_of_its_stream_only_briefly()
    {
        await ReportAsync(7, await JoinAsync(id: 1, notifies: true, echoesId: true));

        _stream.EndForOldToken();

        await Eventually.HoldsAsync(() =>
        {
            _time.Advance(ClientWatchStream.NoticeTime);
            return _running.IsCompleted;
        });
    }

    [Fact]
    public async Task A_watcher_whose_shared_watch_has_ended_continues_after_the_progress_of_that_watch()
    {
        MemberStream shared = await JoinAsync(id: 1, echoesId: true);
        await ReportAsync(7, shared);

        await shared.Responses.WriteAsync(new WatchResponse { Header = new(), Canceled = true, CancelReason = "ended" });

        await AcceptAsync(startRevision: 8);
    }

    private static WatchResponse Refusal(string reason) =>
        new() { Header = new(), WatchId = NoId, Created = true, Canceled = true, CancelReason = reason };

    /// <summary>
    /// Lets the shared watches request progress by themselves, and answers each twice, because a report counts only after the
    /// next one.
    /// </summary>
    private async Task ReportAsync(long revision, params MemberStream[] streams)
    {
        _clientTime.Advance(SilentStreamCheck.Step);
        foreach (MemberStream stream in streams)
        {
            Assert.True(await stream.Requests.MoveNext(_ending.Token));
            await stream.Responses.WriteAsync(Progress(revision));
            await stream.Responses.WriteAsync(Progress(revision));
        }

        await Eventually.HoldsAsync(() => _upstream.Handled.Count(each => each.WatchId == NoId) == 2 * streams.Length);
    }

    private Task PassTimeAsync(TimeSpan step, Func<bool> until) => Eventually.HoldsAsync(() =>
    {
        _clientTime.Advance(step);
        return until();
    });

    private static WatchResponse Progress(long revision) => new() { Header = new() { Revision = revision }, WatchId = NoId };

    private static WatchResponse Change(long revision, int size = 0) => new()
    {
        Header = new() { Revision = revision },
        Events = { new Event { Kv = new KeyValue { ModRevision = revision, Value = ByteString.CopyFrom(new byte[size]) } } },
    };

    private void Send(WatchRequest request) => _call.Requests.Writer.TryWrite(request);

    private void Create(long id, long startRevision) =>
        Send(new WatchRequest { CreateRequest = new() { WatchId = id, StartRevision = startRevision } });

    private ValueTask<WatchResponse> NextAsync() => _call.Responses.Reader.ReadAsync(_ending.Token);

    private async Task ExpectChangeAsync(long revision) =>
        Assert.Equal(revision, Assert.Single((await NextAsync()).Events).Kv.ModRevision);

    private async Task ExpectProgressAsync(MemberStream shared)
    {
        Send(s_progress);
        Assert.True(await shared.Requests.MoveNext(_ending.Token));
        await shared.Responses.WriteAsync(Progress(2));
        Assert.Equal(Progress(2), await NextAsync());
    }

    /// <summary>
    /// Waits until the proxy opens its next watch on the member, and sends the Created response with revision 1.
    /// </summary>
    /// <param name="echoesId">Whether the response has the id of the request, so that the proxy requests progress.</param>
    private async Task<MemberStream> AcceptAsync(long startRevision, bool echoesId = false)
    {
        MemberStream stream = await _member.Streams.Reader.ReadAsync(_ending.Token);
        Assert.Equal(startRevision, stream.Requests.Current.CreateRequest.StartRevision);
        long id = echoesId ? stream.Requests.Current.CreateRequest.WatchId : 0;
        await stream.Responses.WriteAsync(new WatchResponse { Header = new() { Revision = 1 }, WatchId = id, Created = true });
        return stream;
    }

    /// <summary>
    /// Creates a watcher and waits until it has received revision 2 from a shared watch. Returns the member's side of the shared
    /// watch's stream.
    /// </summary>
    private async Task<MemberStream> JoinAsync(long id, string key = "", bool notifies = false, bool echoesId = false)
    {
        Send(new() { CreateRequest = new() { WatchId = id, Key = ByteString.CopyFromUtf8(key), ProgressNotify = notifies } });
        await AcceptAsync(startRevision: 0);
        Assert.True(await NextAsync() is { Created: true, Canceled: false });
        MemberStream shared = await AcceptAsync(startRevision: 2, echoesId);
        await shared.Responses.WriteAsync(Change(2));
        await ExpectChangeAsync(2);
        return shared;
    }

    /// <summary>
    /// Creates watcher 1, and makes the member cancel the shared watch that serves this watcher. The proxy then opens an unshared
    /// watch for the watcher, and the member cancels that watch too.
    /// </summary>
    private async Task CancelAtMemberAsync(WatchResponse end)
    {
        MemberStream shared = await JoinAsync(id: 1);
        await shared.Responses.WriteAsync(end);
        MemberStream own = await AcceptAsync(startRevision: 3);
        await own.Responses.WriteAsync(end);
    }

    private sealed record MemberStream(IAsyncStreamReader<WatchRequest> Requests, ResponseWriter Responses, Task Closed,
        bool RequiresLeader);

    /// <summary>Leaves a large response unread until there is room, as the proxy's budget does.</summary>
    private sealed class FullMemory : IResponseBudget
    {
        public TaskCompletionSource<CancellationToken> Waiting { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Room { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void NoteLargeMessage()
        {
        }

        public async Task<byte[]?> TryReceiveAsync(Stream body, int size, CancellationToken cancellation)
        {
            Waiting.SetResult(cancellation);
            await Room.Task.WaitAsync(cancellation);
            return null;
        }
    }

    private sealed class ResponseWriter(IServerStreamWriter<WatchResponse> stream, Task closed)
    {
        public async Task WriteAsync(WatchResponse response)
        {
            try
            {
                await stream.WriteAsync(response);
            }
            catch (Exception)
            {
                // A response can make the proxy close the stream before this write has returned. The error depends on how far the
                // server has got with ending the call. It is expected only if the stream does close.
                await closed.WaitAsync(TimeSpan.FromMinutes(1));
            }
        }
    }

    /// <summary>A fake member that hands each watch stream to the test once the stream's first request has arrived.</summary>
    private sealed class ScriptedMember : Watch.WatchBase
    {
        public bool HasLeader { get; set; } = true;

        public Channel<MemberStream> Streams { get; } = Channel.CreateUnbounded<MemberStream>();

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            bool requiresLeader = LeaderHealth.IsRequiredBy(context);
            if (requiresLeader && !HasLeader)
            {
                throw LeaderHealth.NoLeader;
            }

            Task closed = Task.WhenAny(Task.Delay(Timeout.Infinite, context.CancellationToken));
            var responses = new ResponseWriter(responseStream, closed);
            Streams.Writer.TryWrite(new MemberStream(requestStream, responses, closed, requiresLeader));
            await closed;
        }
    }

    private sealed class VersionedMember : Maintenance.MaintenanceBase
    {
        private int _questions;

        public string Version { get; set; } = "3.5.30";

        public int Questions => Volatile.Read(ref _questions);

        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
        {
            Interlocked.Increment(ref _questions);
            return Task.FromResult(new StatusResponse { Version = Version });
        }
    }
}
