using Quorate.DistributedLock;

namespace Quorate.Client.Tests;

/// <summary>
/// Tests lock, election and registration requests that reach the member after the client has retried or abandoned them.
/// </summary>
public sealed class LateRequestTests : MemberTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Delayed_requests_of_a_failed_lock_attempt_do_not_delete_the_key_of_the_next_attempt()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        await using EtcdSession session = await client.OpenSessionAsync();
        proxy.Holds = _ => true;
        await Assert.ThrowsAsync<EtcdException>(() => session.LockAsync("build"));
        proxy.Holds = _ => false;
        EtcdLock held = await session.LockAsync("build").WaitAsync(s_limit);
        await proxy.DeliverAsync();
        Assert.True((await Etcd.CommitAsync(new EtcdTransaction().If(held.IsHeld))).Succeeded);
        Assert.Null(await Etcd.TryLockAsync("build"));
        await held.DisposeAsync();
        await (await Etcd.LockAsync("build").WaitAsync(s_limit)).DisposeAsync();
    }

    [Fact]
    public async Task A_delayed_unlock_request_does_not_delete_the_key_of_the_next_lock_attempt()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        await using EtcdSession session = await client.OpenSessionAsync();
        EtcdLock first = await session.LockAsync("build");
        proxy.Holds = HoldingProxy.Next();
        await first.DisposeAsync();
        await using EtcdLock second = await session.LockAsync("build").WaitAsync(s_limit);
        Assert.Equal(0, await proxy.DeliverAsync());
    }

    [Theory]
    [InlineData("")]
    [InlineData("team/")]
    public async Task A_lock_stays_available_even_if_a_delayed_put_of_its_key_arrives_after_the_unlock(string prefix)
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        await using EtcdSession session = await (prefix.Length == 0 ? client : client.InNamespace(prefix)).OpenSessionAsync();
        proxy.Holds = HoldingProxy.Next();
        await (await session.LockAsync("build")).DisposeAsync();
        Assert.Equal(1, await proxy.DeliverAsync());
        await (await Etcd.LockAsync(prefix + "build").WaitAsync(s_limit)).DisposeAsync();
        Assert.False(session.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task A_session_resumed_by_another_client_keeps_its_lock_even_if_an_earlier_lock_request_was_delayed()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        EtcdSession session = await client.OpenSessionAsync();
        proxy.Holds = HoldingProxy.Next();
        await (await session.LockAsync("build")).DisposeAsync();
        EtcdLock held = await session.LockAsync("build");
        session.Abandon();
        await using EtcdSession resumed = await Etcd.ResumeSessionAsync(session.LeaseId);
        Assert.Equal(held.Revision, (await resumed.TryLockAsync("build"))?.Revision);
    }

    [Fact]
    public async Task A_delayed_proclaim_request_of_an_election_leader_does_not_overwrite_a_newer_value()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        await using EtcdSession session = await client.OpenSessionAsync();
        proxy.Holds = HoldingProxy.Next();
        await using Leadership leader = await session.CampaignAsync("primary", "one");
        proxy.Holds = HoldingProxy.Next();
        await leader.ProclaimAsync("two");
        await leader.ProclaimAsync("three");
        await proxy.DeliverAsync();
        Assert.Equal("three", (await Etcd.GetLeaderAsync("primary"))!.ValueText);
    }

    [Fact]
    public async Task A_delayed_update_of_a_service_registration_does_not_replace_a_newer_value()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        await using EtcdRegistration registration = await client.RegisterAsync("service/me", "one");

        // The first update takes effect but its response is lost, so the second update has to read the key before it can write.
        proxy.LosesAnswer = _ => true;
        await Assert.ThrowsAsync<EtcdException>(() => registration.UpdateAsync("two"));
        proxy.LosesAnswer = _ => false;
        int seen = 0;
        proxy.Holds = _ => Interlocked.Increment(ref seen) > 1;
        await Record.ExceptionAsync(() => registration.UpdateAsync("three"));
        proxy.Holds = _ => true;
        await Assert.ThrowsAsync<EtcdException>(() => registration.UpdateAsync("four"));
        proxy.Holds = _ => false;
        await registration.UpdateAsync("two");
        await proxy.DeliverAsync();
        Assert.Equal("two", (await Etcd.GetAsync("service/me"))!.ValueText);
    }

    [Fact]
    public async Task Acquiring_a_semaphore_creates_only_one_key_even_if_the_response_to_the_put_is_lost()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        proxy.LosesAnswer = HoldingProxy.Next();
        await using EtcdDistributedSynchronizationHandle held =
            await new EtcdDistributedSynchronizationProvider(client).CreateSemaphore("s", 1).AcquireAsync();
        Assert.Equal(held.FencingToken, Assert.Single(await Etcd.GetPrefixAsync("semaphores/s/")).CreateRevision);
    }
}
