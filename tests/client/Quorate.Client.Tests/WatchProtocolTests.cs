using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Tests.Pooling;

namespace Quorate.Client.Tests;

/// <summary>What a shared stream sends, and how it takes the responses of old members and of proxies.</summary>
public sealed class WatchProtocolTests : IAsyncLifetime
{
    private static readonly TimeSpan s_check = TimeSpan.FromSeconds(5);

    private readonly DrivenWatches _watches = new();
    private readonly FakeTimeProvider _time = new();
    private FakeServer _server = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(_watches);
        _client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [_server.Endpoint],
            TimeProvider = _time,
            CallTimeout = null,
            ConnectTimeout = TimeSpan.FromSeconds(60),
        });
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task A_refusal_that_overtakes_a_confirmation_reaches_its_own_watch()
    {
        (DrivenWatches.Stream stream, _) = await OpenAsync();
        Task<EtcdWatch> allowed = StartAsync("allowed");
        long id = (await stream.ReceiveAsync()).CreateRequest.WatchId;
        Task<EtcdWatch> denied = StartAsync("denied");
        await stream.ReceiveAsync();
        await stream.RefuseAsync(EtcdErrors.PermissionDenied.Message);
        await stream.ConfirmAsync(id, 12);

        Assert.Equal(12, (await allowed).Revision);
        Assert.Equal(EtcdErrorKind.PermissionDenied, (await Assert.ThrowsAsync<EtcdException>(() => denied)).Kind);
    }

    [Fact]
    public async Task A_proxy_that_chooses_its_own_ids_gets_a_stream_for_each_watch_and_no_progress_request()
    {
        Task<EtcdWatch> first = StartAsync("first");
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await stream.ReceiveAsync();
        Task<EtcdWatch> second = StartAsync("second");
        await stream.ConfirmAsync(0, 10);
        await (await _watches.NextAsync()).AcceptAsync(11);
        Assert.Equal((10, 11), ((await first).Revision, (await second).Revision));

        _time.Advance(s_check);
        Assert.Equal(long.MaxValue, (await stream.ReceiveAsync()).CancelRequest?.WatchId);
    }

    /// <summary>The member reports the revisions 20 and 40. The watch that is examined has got nothing after 10.</summary>
    [Theory]
    [InlineData(false, 25, 21)]
    [InlineData(false, 15, 11)]
    [InlineData(true, 25, 11)]
    public async Task An_idle_watch_resumes_after_a_report_unless_that_overtook_an_event_or_predates_the_watch(
        bool startsAfterReport, long otherEvent, long resumesAt)
    {
        // This stream takes the attempt to settle.
        await OpenAsync();
        (DrivenWatches.Stream stream, EtcdWatch other) = await OpenAsync(revision: 10);
        Task<EtcdWatch> idle = StartAsync("idle", revision: 11);
        long id = (await stream.ReceiveAsync()).CreateRequest.WatchId;
        await (startsAfterReport ? Task.CompletedTask : stream.ConfirmAsync(id, 10));
        await stream.SendAsync(new() { WatchId = -1 }, 20);
        await (startsAfterReport ? stream.ConfirmAsync(id, 20) : Task.CompletedTask);
        await stream.PutAsync(1, "first", otherEvent);
        await other.FirstAsync();
        _time.Advance(s_check);
        await stream.SendAsync(new() { WatchId = -1 }, 40);
        stream.End.SetResult();

        _ = (await idle).FirstAsync().AsTask();
        Assert.Equal(resumesAt, (await (await AdvanceUntilAsync(_watches.NextAsync())).AcceptAsync(40)).StartRevision);
    }

    [Fact]
    public async Task A_compacted_watch_is_cancelled_so_that_the_member_reports_progress_to_the_others()
    {
        (DrivenWatches.Stream stream, _) = await OpenAsync();
        await stream.SendAsync(new() { WatchId = 1, Canceled = true, CompactRevision = 20 }, 0);
        Assert.Equal(1, (await stream.ReceiveAsync()).CancelRequest.WatchId);
    }

    [Fact]
    public async Task A_watch_of_a_future_revision_is_rewound_at_once_but_gets_no_earlier_event()
    {
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync(revision: 12);
        WatchCreateRequest rewound = (await stream.ReceiveAsync()).CreateRequest;
        Assert.Equal(0, rewound.StartRevision);
        await stream.ConfirmAsync(rewound.WatchId, 10);
        await stream.PutAsync(rewound.WatchId, "first", 11);
        await stream.PutAsync(rewound.WatchId, "first", 12);

        Assert.Equal(1, (await stream.DropChecksAsync()).CancelRequest.WatchId);
        Assert.Equal(12, (await watch.FirstAsync()).Revision);
    }

    [Fact]
    public async Task A_watch_continues_if_its_successor_meets_an_expired_token()
    {
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync(revision: 11);
        await AdvanceUntilAsync(stream.DropChecksAsync());
        await stream.RefuseAsync(EtcdErrors.InvalidAuthToken.Message);

        await stream.PutAsync(1, "first", 11);
        Assert.Equal(11, (await watch.FirstAsync()).Revision);
    }

    [Fact]
    public async Task A_successor_that_is_ahead_takes_over_only_when_the_gap_has_been_delivered()
    {
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync(revision: 12);
        long successor = (await stream.AcceptAsync(13)).WatchId;
        (long Id, long Revision)[] events =
            [(successor, 14), (1, 12), (1, 13), (successor, 15), (1, 14), (1, 15), (1, 16), (successor, 16), (successor, 17)];
        foreach ((long id, long revision) in events)
        {
            await stream.PutAsync(id, "first", revision);
        }

        Assert.Equal(1, (await stream.DropChecksAsync()).CancelRequest.WatchId);
        Assert.Equal([12, 13, 14, 15, 16],
            await watch.Select(batch => batch.Revision).TakeWhile(revision => revision < 17).ToListAsync());
    }

    [Theory]
    [InlineData(10, 7)]
    [InlineData(9, 0)]
    public async Task A_successor_in_another_cluster_or_at_an_older_revision_is_cancelled(long revision, ulong cluster)
    {
        (DrivenWatches.Stream stream, _) = await OpenAsync(revision: 12);
        long successor = (await stream.ReceiveAsync()).CreateRequest.WatchId;
        await stream.SendAsync(new() { Created = true, WatchId = successor }, revision, cluster);
        Assert.Equal(successor, (await stream.DropChecksAsync()).CancelRequest.WatchId);
    }

    [Fact]
    public async Task A_rewound_watch_survives_a_compaction_before_its_start_revision()
    {
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync(revision: 100);
        _ = watch.FirstAsync().AsTask();
        long successor = (await stream.AcceptAsync(10)).WatchId;
        await stream.SendAsync(new() { WatchId = successor, Canceled = true, CompactRevision = 90 }, 0);
        Assert.Equal(100, (await (await _watches.NextAsync()).AcceptAsync(100)).StartRevision);
    }

    [Fact]
    public async Task A_watch_asks_for_fragments_only_after_a_message_was_too_large()
    {
        await using EtcdClient unlimited = _client;
        _client = new EtcdClient(unlimited.Options with { MaxReceiveBytes = 1000 });
        Task<EtcdWatch> starting = StartAsync("k");
        DrivenWatches.Stream stream = await _watches.NextAsync();
        Assert.False((await stream.AcceptAsync(10)).Fragment);

        _ = (await starting).FirstAsync().AsTask();
        await stream.PutAsync(1, new string('k', 2000), 11);
        WatchCreateRequest again = await (await _watches.NextAsync()).AcceptAsync(11);
        Assert.Equal((true, 11), (again.Fragment, again.StartRevision));
    }

    [Fact]
    [AuditsArrayPool]
    public async Task A_watch_asks_for_fragments_after_a_message_did_not_fit_into_memory_and_outlasts_a_shortage()
    {
        await using EtcdClient roomy = _client;
        _client = new EtcdClient(roomy.Options with { WrapHandler = inner => new HugeWatchResponses(inner, streams: 2) });
        Task<EtcdWatch> starting = StartAsync("k");
        Assert.False((await (await _watches.NextAsync()).AcceptAsync(10)).Fragment);
        Assert.True((await (await _watches.NextAsync()).AcceptAsync(11)).Fragment);

        await (await AdvanceUntilAsync(_watches.NextAsync())).AcceptAsync(12);
        Assert.Equal(12, (await starting).Revision);
    }

    [Fact]
    [AuditsArrayPool]
    public async Task A_watch_whose_next_events_never_fit_into_memory_ends_with_that_reason()
    {
        await using EtcdClient roomy = _client;
        _client = new EtcdClient(roomy.Options with { WrapHandler = inner => new HugeWatchResponses(inner, streams: 100) });
        using var reader = new WatchReader(_client, new() { StartRevision = 7 }, TestContext.Current.CancellationToken);
        Task<WatchResponse> reading = reader.ReadAsync();
        for (int attempt = 0; attempt <= 10; attempt++)
        {
            await (await AdvanceUntilAsync(_watches.NextAsync())).AcceptAsync(10);
        }

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => AdvanceUntilAsync(reading));
        Assert.StartsWith("the watch cannot continue at revision 7: the response of 2147483647 bytes", error.Detail);
        Assert.False(error.IsTransient);
    }

    [Fact]
    public void The_events_of_a_batch_are_not_kept_in_its_response_too()
    {
        var response = new WatchResponse { Header = new ResponseHeader { Revision = 20 } };
        response.Events.Add(Enumerable.Range(11, 3).Select(revision => new Event { Kv = new() { ModRevision = revision } }));

        WatchBatch batch = EtcdClient.MoveToBatch(response);

        Assert.Equal([11, 12, 13], batch.Events.Select(change => change.Pair.ModRevision));
        Assert.Equal(13, batch.Revision);
        Assert.Empty(response.Events);
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(2000, true)]
    public async Task A_replay_above_the_memory_limit_continues_in_fragments_if_its_events_are_large(int length, bool expected)
    {
        await using EtcdClient roomy = _client;
        _client = new EtcdClient(roomy.Options with { WatchBufferBytes = 600_000 });
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync();
        var key = ByteString.CopyFrom(new byte[length]);
        var replay = new WatchResponse { WatchId = 1 };
        replay.Events.Add(Enumerable.Range(11, 1_000_000 / length)
            .Select(revision => new Event { Kv = new KeyValue { Key = key, ModRevision = revision } }));
        _ = watch.LastAsync().AsTask();
        await stream.SendAsync(replay, 1_000_000);
        Assert.Equal(expected, (await (await _watches.NextAsync()).AcceptAsync(1_000_000)).Fragment);
    }

    [Fact]
    public async Task A_watch_that_has_caught_up_joins_the_settled_ones_and_repeats_nothing()
    {
        (DrivenWatches.Stream settled, _) = await OpenAsync();
        (DrivenWatches.Stream replay, EtcdWatch watch) = await OpenAsync(revision: 5);
        await using IAsyncEnumerator<WatchBatch> batches = watch.GetAsyncEnumerator();
        await replay.PutAsync(1, "first", 7);
        Assert.Equal(7, await NextAsync());

        // A report holds once a later one has arrived. The start of another watch shows that the client has the first.
        await replay.SendAsync(new() { WatchId = -1 }, 10);
        await Task.WhenAll(StartAsync("idle", revision: 5), replay.AcceptAsync(10));
        _time.Advance(s_check);
        await replay.SendAsync(new() { WatchId = -1 }, 10);

        WatchCreateRequest moved = (await settled.DropChecksAsync()).CreateRequest;
        Assert.Equal(0, moved.StartRevision);
        await replay.PutAsync(1, "first", 11);
        Assert.Equal(11, await NextAsync());
        await settled.ConfirmAsync(moved.WatchId, 10);
        await settled.PutAsync(moved.WatchId, "first", 11);
        await settled.PutAsync(moved.WatchId, "first", 12);
        Assert.Equal(12, await NextAsync());
        Assert.Equal(1, (await replay.DropChecksAsync()).CancelRequest.WatchId);

        async Task<long> NextAsync() => await batches.MoveNextAsync() ? batches.Current.Revision : 0;
    }

    [Fact]
    public async Task A_stream_that_drops_progress_requests_keeps_its_watches_but_gets_no_new_one()
    {
        (DrivenWatches.Stream overdue, EtcdWatch old) = await OpenAsync(revision: 11);
        await AdvanceUntilAsync(overdue.DropChecksAsync());
        Task<EtcdWatch> starting = StartAsync("new", revision: 13);
        await (await _watches.NextAsync()).AcceptAsync(12);
        Assert.Equal(12, (await starting).Revision);

        await overdue.PutAsync(1, "first", 11);
        Assert.Equal(11, (await old.FirstAsync()).Revision);
    }

    [Theory]
    [InlineData("k", "k")]
    [InlineData("", "\u0001")]
    public async Task The_liveness_check_asks_for_an_empty_range_at_a_watched_key(string prefix, string key)
    {
        Task<EtcdWatch> starting = StartAsync(prefix);
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await Task.WhenAll(starting, stream.AcceptAsync(10));
        WatchCreateRequest? check = null;
        for (int request = 0; request < 100 && check is null; request++)
        {
            check = (await AdvanceUntilAsync(stream.ReceiveAsync())).CreateRequest;
        }

        Assert.Equal((key, key), (check?.Key.ToStringUtf8(), check?.RangeEnd.ToStringUtf8()));
        Assert.Equal(-1, check?.StartRevision);
    }

    [Fact]
    public async Task A_watch_leaves_a_silent_stream_although_its_connection_responds()
    {
        await using EtcdClient patient = _client;
        _client = new EtcdClient(patient.Options with { ConnectTimeout = TimeSpan.FromSeconds(2) });
        (_, EtcdWatch watch) = await OpenAsync();
        _ = watch.FirstAsync().AsTask();
        Assert.Equal(11, (await (await AdvanceUntilAsync(_watches.NextAsync())).ReceiveAsync()).CreateRequest.StartRevision);
    }

    [Fact]
    public async Task The_clock_of_the_leases_does_not_time_out_a_starting_watch()
    {
        await using var client = new EtcdClient(_client.Options with { CallTimeout = TimeSpan.FromMinutes(1) });
        Task<EtcdWatch> starting = client.StartWatchAsync("k");
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await stream.ReceiveAsync();

        // The failure makes the watch check whether it has time for another attempt.
        _time.Advance(TimeSpan.FromMinutes(2));
        stream.End.SetResult();
        Task<DrivenWatches.Stream> next = _watches.NextAsync();

        Assert.Same(next, await AdvanceUntilAsync(Task.WhenAny(starting, next)));
        await (await next).ConfirmAsync((await (await next).DropChecksAsync()).CreateRequest.WatchId, 10);
        await starting;
    }

    [Fact]
    public async Task A_stall_that_turns_away_a_new_watch_does_not_interrupt_a_running_one()
    {
        await using EtcdClient patient = _client;
        _client = new EtcdClient(patient.Options with { ConnectTimeout = TimeSpan.FromSeconds(10) });
        (DrivenWatches.Stream stream, EtcdWatch running) = await OpenAsync();
        var turnedAway = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var late = new WatchReader(_client, new(), default, Shared(WatchPurpose.Events))
        {
            Interrupted = _ => turnedAway.SetResult(),
        };
        await Task.WhenAny(late.ReadAsync(), turnedAway.Task);

        await stream.PutAsync(1, "first", 11);
        Assert.Equal(11, (await running.FirstAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60))).Revision);
    }

    [Fact]
    public async Task The_stream_of_a_cache_asks_for_one_watch_between_its_checks()
    {
        using var cache = new WatchReader(_client, new(), default, Shared(WatchPurpose.Cache)) { ReportsCreation = true };
        Task created = cache.ReadAsync();
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await Task.WhenAll(created, stream.AcceptAsync(10));
        _time.Advance(s_check / 2);
        Assert.Equal([1], ProgressRequestTargets.IdsOf((await stream.ReceiveAsync()).ProgressRequest));
    }

    [Fact]
    public async Task Progress_requests_that_find_one_in_flight_share_the_next()
    {
        using WatchReader first = NewReader(), second = NewReader();
        Task created = first.ReadAsync();
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await Task.WhenAll(created, stream.AcceptAsync(10));
        await Task.WhenAll(second.ReadAsync(), stream.AcceptAsync(10));
        foreach (WatchReader reader in (WatchReader[])[first, second, first, second])
        {
            await reader.RequestProgressAsync();
        }

        Assert.Equal([1], ProgressRequestTargets.IdsOf((await stream.ReceiveAsync()).ProgressRequest));
        await stream.SendAsync(new() { WatchId = -1 }, 20);
        Assert.Equal([1, 2], ProgressRequestTargets.IdsOf((await stream.ReceiveAsync()).ProgressRequest).Order());
        await stream.SendAsync(new() { WatchId = -1 }, 21);
        Assert.Equal(21, (await second.ReadAsync()).Header.Revision);

        WatchReader NewReader() => new(_client, new(), default, Shared(WatchPurpose.Cache)) { ReportsCreation = true };
    }

    [Fact]
    public async Task A_started_watch_waits_for_room_when_it_is_refused_at_its_resumption()
    {
        (DrivenWatches.Stream stream, EtcdWatch watch) = await OpenAsync();
        Task<WatchBatch> first = watch.FirstAsync().AsTask();
        stream.End.SetResult();
        DrivenWatches.Stream full = await AdvanceUntilAsync(_watches.NextAsync());
        await full.ReceiveAsync();
        await full.RefuseAsync("rpc error: code = ResourceExhausted desc = etcdserver: no memory for another watcher");

        DrivenWatches.Stream free = await AdvanceUntilAsync(_watches.NextAsync());
        await free.PutAsync((await free.AcceptAsync(11)).WatchId, "first", 11);
        Assert.Equal(11, (await first).Revision);
    }

    private SharedWatchChannel Shared(WatchPurpose purpose) => new(_client.Watches, purpose, StreamGroup.Settled);

    private Task<EtcdWatch> StartAsync(string prefix, long revision = 0) =>
        _client.StartWatchAsync(KeyRange.Prefix(prefix), new WatchOptions { StartRevision = revision });

    /// <summary>Opens a stream with a first watch, at revision 10.</summary>
    private async Task<(DrivenWatches.Stream, EtcdWatch)> OpenAsync(long revision = 0)
    {
        Task<EtcdWatch> starting = StartAsync("first", revision);
        DrivenWatches.Stream stream = await _watches.NextAsync();
        await stream.AcceptAsync(10);
        return (stream, await starting);
    }

    private async Task<T> AdvanceUntilAsync<T>(Task<T> task)
    {
        await Eventually.HoldsAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return task.IsCompleted;
        });
        return await task;
    }

    /// <summary>On the first streams, announces a message that is longer than any array, so its allocation fails.</summary>
    private sealed class HugeWatchResponses(HttpMessageHandler inner, int streams) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellation);
            if (request.RequestUri!.AbsolutePath == "/etcdserverpb.Watch/Watch" && Interlocked.Decrement(ref streams) >= 0)
            {
                response.Content = new ByteArrayContent([0, 0x7f, 0xff, 0xff, 0xff])
                {
                    Headers = { ContentType = response.Content.Headers.ContentType },
                };
            }

            return response;
        }
    }
}
