using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Quorate.DistributedLock;

namespace Quorate.Extensions.Tests;

/// <summary>These tests block the thread pool, so no other test runs beside them.</summary>
[CollectionDefinition(DisableParallelization = true)]
[Collection(typeof(StarvedLockTests))]
[NotUnderWine]
public sealed class StarvedLockTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Every_holder_is_warned_while_the_thread_pool_and_the_callbacks_of_all_others_are_blocked()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await using EtcdClient client = etcd.Connect(options => options with { TimeProvider = TimeProvider.System });
        var warnings = new Warnings(count: 5);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(warnings).AddSingleton(client)
            .AddLeaderElected<Worker>("jobs", options => options.Ttl = s_ttl);
        using IHost host = builder.Build();
        await host.StartAsync();
        await warnings.Started.Task.WaitAsync(s_limit);

        await using EtcdSession session = await client.OpenSessionAsync(s_ttl);
        await using EtcdDistributedSynchronizationHandle handle =
            await new EtcdDistributedSynchronizationProvider(client, s_ttl).CreateLock("provider").AcquireAsync();
        session.Lost.Register(warnings.Block);
        handle.HandleLostToken.Register(warnings.Block);
        (await session.LockAsync("lock")).Lost.Register(warnings.Block);
        (await session.CampaignAsync("election", "")).Lost.Register(warnings.Block);

        await BlockedPool.RunAsync(() => Assert.True(warnings.WaitForAll()));
        await host.StopAsync();
    }

    private sealed class Warnings(int count)
    {
        private int _missing = count;

        public TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool WaitForAll() => SpinWait.SpinUntil(() => Volatile.Read(ref _missing) <= 0, s_limit);

        public void Block()
        {
            Interlocked.Decrement(ref _missing);
            WaitForAll();
        }
    }

    private sealed class Worker(Warnings warnings) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken) => warnings.Started.TrySetResult();

        public async Task StopAsync(CancellationToken cancellationToken) => warnings.Block();
    }
}
