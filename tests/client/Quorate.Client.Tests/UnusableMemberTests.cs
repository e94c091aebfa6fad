using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;
using Quorate.Protocol.Health;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>
/// Tests how the client handles members that are reachable but cannot serve requests, and members that are replaced.
/// </summary>
public sealed class UnusableMemberTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(Balancing.RoundRobin, true)]
    [InlineData(Balancing.RoundRobin, false)]
    [InlineData(Balancing.Sticky, true)]
    [InlineData(Balancing.Sticky, false)]
    public async Task The_client_avoids_learners_and_leaderless_members(Balancing balancing, bool isLearner)
    {
        FakeMember bad = new() { IsLearner = isLearner, HasLeader = isLearner }, good = new();
        await using FakeServer first = await bad.StartAsync(), second = await good.StartAsync();
        foreach (Func<EtcdClient, Task> call in (Func<EtcdClient, Task>[])
        [
            client => client.PutAsync("k", "v"),
            client => client.GetAsync("k"),
            async client => await (await client.StartWatchAsync(KeyRange.Prefix("k"))).DisposeAsync(),
        ])
        {
            await using var client = new EtcdClient(Options(first, second) with { Balancing = balancing });
            await call(client);
            await call(client);
        }

        Assert.Equal((0, 2), (bad.Puts, good.Puts));
    }

    [Fact]
    [NotUnderWine]
    public async Task Serializable_reads_are_served_while_no_member_has_a_leader()
    {
        await using FakeServer alone = await new FakeMember { HasLeader = false }.StartAsync();
        await using var client = new EtcdClient(Options(alone) with { Endpoints = ["unix:/nowhere", alone.Endpoint] });
        for (int call = 0; call < 3; call++)
        {
            Assert.Equal(1, (await client.RangeAsync("k", new RangeOptions { IsSerializable = true })).Revision);
        }
    }

    [Fact]
    public async Task The_client_uses_a_leaderless_member_for_calls_that_need_no_leader()
    {
        FakeMember alone = new() { HasLeader = false }, hung = new() { Hangs = true };
        await using FakeServer first = await alone.StartAsync(), second = await hung.StartAsync();
        await using var client = new EtcdClient(Options(first, second) with { AttemptDelay = TimeSpan.Zero });
        var serializable = new RangeOptions { IsSerializable = true };
        await client.RangeAsync("k", serializable);
        await client.CommitAsync(new EtcdTransaction().Then(Operation.Get("k", serializable)));
        await client.GetStatusAsync();
        Assert.Equal(0, alone.Refusals);
    }

    [Fact]
    public async Task The_client_retries_a_write_on_a_leaderless_member_rather_than_on_an_unresponsive_member()
    {
        FakeMember electing = new() { HasLeader = false }, hung = new() { Hangs = true };
        await using FakeServer first = await electing.StartAsync(), second = await hung.StartAsync();
        await using var client = new EtcdClient(Options(first, second) with { AttemptDelay = TimeSpan.Zero });
        Task put = client.PutAsync("k", "v");
        await Eventually.HoldsAsync(() => electing.Refusals > 0);
        electing.HasLeader = true;
        await put;
        Assert.Equal((1, 0), (electing.Puts, hung.Puts));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_learner_does_not_use_up_the_attempts_of_a_write_that_waits_for_a_voter(bool isElecting)
    {
        FakeMember learner = new() { IsLearner = true }, electing = new() { HasLeader = false }, slow = new();
        await using FakeServer first = await learner.StartAsync(), second = await electing.StartAsync(),
            third = await slow.StartAsync();
        await using var relay = new Relay(third.Endpoint);
        relay.Hang();
        string[] endpoints = [first.Endpoint, isElecting ? second.Endpoint : first.Endpoint, relay.Endpoint];
        await using var client = new EtcdClient(BalancingTests.InOrder(endpoints) with { AttemptDelay = TimeSpan.Zero });
        Task put = client.PutAsync("k", "v");
        await Eventually.HoldsAsync(() => put.IsCompleted || learner.PutAttempts > 7 || electing.PutAttempts > 7);
        relay.Resume();
        await put;
        Assert.Equal(1, slow.Puts);
    }

    [Fact]
    public async Task Beside_a_learner_a_write_waits_for_a_voter_that_is_paused_beyond_the_connect_timeout()
    {
        FakeMember voter = new();
        await using FakeServer first = await new FakeMember { IsLearner = true }.StartAsync(), second = await voter.StartAsync();
        await using var relay = new Relay(second.Endpoint);
        relay.Hang(connections: 2);
        await using var client = new EtcdClient(
            BalancingTests.InOrder(first.Endpoint, relay.Endpoint) with { ConnectTimeout = TimeSpan.FromMilliseconds(500) });
        await client.PutAsync("k", "v");
        Assert.Equal(1, voter.Puts);
    }

    [Fact]
    public async Task A_read_fails_over_when_its_member_loses_the_leader_during_the_call()
    {
        FakeMember cut = new() { LosesLeaderAtRead = true }, good = new();
        await using FakeServer first = await cut.StartAsync(), second = await good.StartAsync();
        await using var client = new EtcdClient(Options(first, second));
        Assert.Null(await client.GetAsync("k"));
        Assert.False(cut.HasLeader);
    }

    [Fact]
    public async Task The_client_retries_a_write_on_the_next_member_after_a_MemberDiverged_error()
    {
        await using FakeServer diverged = await new FakeMember { HasDiverged = true }.StartAsync();
        await using FakeServer good = await new FakeMember().StartAsync();
        await using var alone = new EtcdClient(Options(diverged));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => alone.PutAsync("k", "v"));
        Assert.Equal((EtcdErrorKind.MemberDiverged, false), (error.Kind, error.MayHaveHappened));

        await using var client = new EtcdClient(Options(diverged, good));
        await client.PutAsync("k", "v");
        await client.PutAsync("k", "v");
    }

    [Fact]
    public async Task A_put_to_a_learner_fails_with_a_transient_error_that_marks_the_put_as_not_applied()
    {
        await using FakeServer learner = await new FakeMember { IsLearner = true }.StartAsync();
        await using var client = new EtcdClient(Options(learner));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal((EtcdErrorKind.NotSupportedForLearner, true, false), (error.Kind, error.IsTransient, error.MayHaveHappened));
    }

    [Fact]
    public async Task An_idle_client_still_refreshes_its_member_list()
    {
        var time = new FakeTimeProvider();
        await using FakeServer old = await FakeServer.StartAsync(new Members("unix:/new"));
        await using var client = new EtcdClient(Options(old) with { MemberRefresh = s_long, TimeProvider = time });
        time.Advance(s_long);
        await Eventually.HoldsAsync(() => client.Connection.Endpoints.Names is ["unix:/new"]);
    }

    private static EtcdClientOptions Options(params FakeServer[] servers) =>
        BalancingTests.InOrder([.. servers.Select(server => server.Endpoint)]);

    /// <summary>Rejects calls as a real member does (spec 02 §12). A call that would wait for a leader fails at once.</summary>
    private sealed class FakeMember : KV.KVBase
    {
        public bool IsLearner { get; init; }

        public bool HasDiverged { get; init; }

        public bool HasLeader { get; set; } = true;

        public bool LosesLeaderAtRead { get; init; }

        public bool Hangs { get; init; }

        public int Refusals { get; private set; }

        public int PutAttempts { get; private set; }

        public int Puts { get; private set; }

        private static ResponseHeader Header => new() { Revision = 1 };

        public Task<FakeServer> StartAsync() =>
            FakeServer.StartAsync(this, new Watches(this), new Statuses(this), new Checks(this));

        public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            PutAttempts++;
            await CheckAsync(context, needsLeader: true);
            Puts++;
            return new PutResponse { Header = Header };
        }

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            await CheckAsync(context, needsLeader: false);
            return new TxnResponse { Header = Header };
        }

        public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            await CheckAsync(context, needsLeader: !request.Serializable);
            if (LosesLeaderAtRead)
            {
                HasLeader = false;
                await Task.Delay(Timeout.Infinite, context.CancellationToken);
            }

            return new RangeResponse { Header = Header };
        }

        private async Task CheckAsync(ServerCallContext context, bool needsLeader)
        {
            if (Hangs)
            {
                await Task.Delay(Timeout.Infinite, context.CancellationToken);
            }

            if (HasDiverged)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, EtcdErrors.MemberDiverged.Message));
            }

            if (IsLearner && needsLeader)
            {
                throw new RpcException(new Status(StatusCode.FailedPrecondition, EtcdErrors.NotSupportedForLearner.Message));
            }

            if (!HasLeader && context.RequestHeaders.GetValue("hasleader") == "true")
            {
                Refusals += context.Method.EndsWith("/Check", StringComparison.Ordinal) ? 0 : 1;
                throw new RpcException(new Status(StatusCode.Unavailable, EtcdErrors.NoLeader.Message));
            }

            if (!HasLeader && needsLeader)
            {
                throw new RpcException(new Status(StatusCode.DeadlineExceeded, "context deadline exceeded"));
            }
        }

        private sealed class Watches(FakeMember member) : Watch.WatchBase
        {
            public override async Task Watch(IAsyncStreamReader<WatchRequest> requests,
                IServerStreamWriter<WatchResponse> responses, ServerCallContext context)
            {
                await requests.MoveNext(context.CancellationToken);
                await member.CheckAsync(context, needsLeader: true);
                await responses.WriteAsync(new WatchResponse { Created = true, Header = Header });
            }
        }

        private sealed class Checks(FakeMember member) : Health.HealthBase
        {
            public override async Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
            {
                await member.CheckAsync(context, needsLeader: true);
                return new HealthCheckResponse();
            }
        }

        private sealed class Statuses(FakeMember member) : Maintenance.MaintenanceBase
        {
            public override async Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
            {
                await member.CheckAsync(context, needsLeader: false);
                return new StatusResponse { Header = Header, IsLearner = member.IsLearner };
            }
        }
    }

    private sealed class Members(string url) : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse { Members = { new Member { ID = 1, Name = "new", ClientURLs = { url } } } });
    }
}
