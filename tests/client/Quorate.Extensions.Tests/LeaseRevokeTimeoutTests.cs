using Microsoft.Extensions.Time.Testing;
using Quorate.Extensions.Hosting;

namespace Quorate.Extensions.Tests;

public sealed class LeaseRevokeTimeoutTests
{
    [Fact]
    public async Task A_host_keeps_waiting_for_revocations_once_the_cluster_responds_again()
    {
        var time = new FakeTimeProvider();
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = ["unix:///unused"],
            CallTimeout = TimeSpan.FromSeconds(5),
            TimeProvider = time,
        });
        var budget = new LeaseRevokeTimeout();
        Task outage = budget.WaitAsync(client, new TaskCompletionSource().Task, default);
        time.Advance(TimeSpan.FromSeconds(5));
        await outage;

        foreach (double seconds in (double[])[0.1, 4, 4, 4])
        {
            var revocation = new TaskCompletionSource();
            Task waiting = budget.WaitAsync(client, revocation.Task, default);
            time.Advance(TimeSpan.FromSeconds(seconds));
            Assert.False(waiting.IsCompleted);
            revocation.SetResult();
            await waiting;
        }
    }
}
