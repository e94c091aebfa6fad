using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

public sealed class SessionTests : MemberTests
{
    [Fact]
    public async Task A_lease_can_be_granted_inspected_renewed_and_revoked()
    {
        LeaseInfo lease = await Etcd.GrantLeaseAsync(TimeSpan.FromSeconds(100), 777);
        Assert.Equal((777, TimeSpan.FromSeconds(100)), (lease.Id, lease.GrantedTtl));
        await Etcd.PutAsync("leased", "x", lease.Id);
        LeaseInfo seen = (await Etcd.GetLeaseAsync(777, withKeys: true))!;
        Assert.Equal(["leased"], seen.Keys.Select(key => key.ToString()));
        Assert.Equal([777], await Etcd.ListLeasesAsync());
        Assert.Equal(TimeSpan.FromSeconds(100), await Etcd.RenewLeaseAsync(777));
        await Etcd.RevokeLeaseAsync(777);
        Assert.Null(await Etcd.GetAsync("leased"));
        Assert.Null(await Etcd.RenewLeaseAsync(777));
        Assert.Null(await Etcd.GetLeaseAsync(777));
    }

    /// <summary>.NET timers accept at most 49 days, so the client must limit its renewal timer.</summary>
    [Fact]
    public async Task A_session_can_have_a_TTL_of_ten_years()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync(TimeSpan.FromDays(3650));
        Assert.Equal(TimeSpan.FromDays(3650), (await Etcd.GetLeaseAsync(session.LeaseId))!.GrantedTtl);
        Assert.False(session.Lost.IsCancellationRequested);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => Etcd.OpenSessionAsync(TimeSpan.FromSeconds(-1)));
    }

    [Fact]
    public async Task A_lock_passes_to_the_waiting_session_only_after_its_holder_releases_it()
    {
        await using EtcdSession first = await Etcd.OpenSessionAsync(), second = await Etcd.OpenSessionAsync();
        EtcdLock held = await first.LockAsync("build");
        Assert.Equal($"build/{first.LeaseId:x}", held.Key);
        Assert.Null(await second.TryLockAsync("build"));
        Task<EtcdLock> waiting = second.LockAsync("build");
        await WaitForKeysAsync("build/", 2);
        Assert.False(waiting.IsCompleted);
        TransactionResult guarded = await Etcd.CommitAsync(new EtcdTransaction().If(held.IsHeld)
            .Then(Operation.Put("result", "1")));
        Assert.True(guarded.Succeeded);
        await held.DisposeAsync();
        EtcdLock next = await waiting.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(next.Revision > held.Revision);
        Assert.False((await Etcd.CommitAsync(new EtcdTransaction().If(held.IsHeld))).Succeeded);
        Assert.Null(await second.TryLockAsync("build"));
    }

    [Fact]
    public async Task Cancelling_the_wait_for_a_lock_deletes_the_waiters_key()
    {
        await using EtcdSession first = await Etcd.OpenSessionAsync(), second = await Etcd.OpenSessionAsync();
        await using EtcdLock held = await first.LockAsync("build");
        using var cancellation = new CancellationTokenSource();
        Task<EtcdLock> waiting = second.LockAsync("build", cancellation.Token);
        await WaitForKeysAsync("build/", 2);
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Assert.Equal(1, await Etcd.CountAsync(KeyRange.Prefix("build/")));
    }

    [Fact]
    public async Task Cancelling_a_lock_attempt_while_its_put_is_in_flight_deletes_the_lock_key()
    {
        var keys = new SlowKeys();
        await using FakeServer server = await FakeServer.StartAsync(keys, new FakeLeases());
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Endpoint]
        });
        await using EtcdSession session = await client.OpenSessionAsync();
        using var cancellation = new CancellationTokenSource();
        Task<EtcdLock> entering = session.LockAsync("build", cancellation.Token);
        await keys.HasEntered.Task;
        await cancellation.CancelAsync();
        keys.MayAnswer.SetResult();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => entering);
        Assert.Equal([RequestOp.RequestOneofCase.RequestPut, RequestOp.RequestOneofCase.RequestDeleteRange], keys.Done);
    }

    [Fact]
    public async Task Disposing_a_session_releases_its_locks_and_revokes_its_lease()
    {
        EtcdSession first = await Etcd.OpenSessionAsync();
        await using EtcdSession second = await Etcd.OpenSessionAsync();
        await first.LockAsync("build");
        Task<EtcdLock> waiting = second.LockAsync("build");
        await WaitForKeysAsync("build/", 2);
        await first.DisposeAsync();
        Assert.True(first.Lost.IsCancellationRequested);
        await (await waiting.WaitAsync(TimeSpan.FromSeconds(60))).DisposeAsync();
        Assert.Equal([second.LeaseId], await Etcd.ListLeasesAsync());
    }

    [Fact]
    public async Task Revoking_the_lease_of_a_session_cancels_its_Lost_token()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync(TimeSpan.FromSeconds(2));
        var lost = new TaskCompletionSource();
        await using CancellationTokenRegistration registration = session.Lost.Register(() => lost.TrySetResult());
        await Etcd.RevokeLeaseAsync(session.LeaseId);
        await lost.Task.WaitAsync(TimeSpan.FromSeconds(60));
        await Assert.ThrowsAsync<EtcdException>(() => session.LockAsync("build"));
    }

    [Fact]
    public async Task An_election_observer_sees_each_leader_and_each_proclaimed_value()
    {
        await using EtcdSession first = await Etcd.OpenSessionAsync(), second = await Etcd.OpenSessionAsync();
        Assert.Null(await Etcd.GetLeaderAsync("primary"));
        await using IAsyncEnumerator<EtcdPair> observed = Etcd.ObserveLeaderAsync("primary").GetAsyncEnumerator();
        ValueTask<bool> next = observed.MoveNextAsync();
        Leadership leader = await first.CampaignAsync("primary", "one");
        Assert.True(await next);
        Assert.Equal("one", observed.Current.ValueText);
        await leader.ProclaimAsync("one again");
        Assert.True(await observed.MoveNextAsync());
        Assert.Equal("one again", observed.Current.ValueText);
        Task<Leadership> campaign = second.CampaignAsync("primary", "two");
        await WaitForKeysAsync("primary/", 2);
        Assert.Equal("one again", (await Etcd.GetLeaderAsync("primary"))!.ValueText);
        await leader.DisposeAsync();
        await using Leadership successor = await campaign.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(await observed.MoveNextAsync());
        Assert.Equal("two", observed.Current.ValueText);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => leader.ProclaimAsync("too late"));
        Assert.Equal("election: not leader", error.Message);
    }

    [Fact]
    public async Task A_client_with_a_password_keeps_working_after_the_auth_revision_changes()
    {
        await Etcd.AddUserAsync("root", "secret");
        await Etcd.AddRoleAsync("root");
        await Etcd.GrantRoleAsync("root", "root");
        await Etcd.EnableAuthAsync();
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(() => Etcd.PutAsync("k", "v"));
        Assert.Equal("etcdserver: user name is empty", refused.Detail);
        await using var root = new EtcdClient(Etcd.Options with { User = "root", Password = "secret" });
        await using var other = new EtcdClient(Etcd.Options with { User = "root", Password = "secret" });
        await root.PutAsync("k", "v");
        await other.AddRoleAsync("more");
        await root.PutAsync("k", "w");
        await using var wrong = new EtcdClient(Etcd.Options with { User = "root", Password = "guessed" });
        refused = await Assert.ThrowsAsync<EtcdException>(() => wrong.PutAsync("k", "v"));
        Assert.Equal("etcdserver: authentication failed, invalid user ID or password", refused.Detail);
    }

    /// <summary>Waits until exactly the given number of keys exist under the prefix.</summary>
    private Task WaitForKeysAsync(string prefix, long count) =>
        Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix(prefix)) == count);

    /// <summary>A fake KV service that accepts transactions, but answers none until the test allows it.</summary>
    private sealed class SlowKeys : KV.KVBase
    {
        public TaskCompletionSource HasEntered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource MayAnswer { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public List<RequestOp.RequestOneofCase> Done { get; } = [];

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            RequestOp.RequestOneofCase done = request.Success[0].RequestCase;
            Done.Add(done);
            HasEntered.TrySetResult();
            await MayAnswer.Task;
            ResponseOp answer = done == RequestOp.RequestOneofCase.RequestPut
                ? new ResponseOp { ResponsePut = new PutResponse() }
                : new ResponseOp { ResponseDeleteRange = new DeleteRangeResponse() };
            return new TxnResponse
            {
                Header = new ResponseHeader { Revision = 5 },
                Succeeded = true,
                Responses = { answer, new ResponseOp { ResponseRange = new RangeResponse() } },
            };
        }
    }
}
