using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Extensions.Hosting;

namespace Quorate.Extensions.Tests;

/// <summary>
/// An elected worker is a service, registered with AddLeaderElected, that runs only on the .NET host that wins an election. These
/// tests check what the host does when the worker or the election fails.
/// </summary>
public sealed class ElectedWorkerTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly RecordingLogs _logs = new();

    [Fact]
    public async Task Another_host_becomes_the_leader_when_the_elected_worker_throws_TaskCanceledException()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate first = await StartAsync(etcd);
        Worker failing = await first.NextWorkerAsync();
        using Candidate second = await StartAsync(etcd);
        await CandidatesAsync(etcd, 2);
        failing.End.SetException(new TaskCanceledException("no response"));
        await second.NextWorkerAsync();
        await CandidatesAsync(etcd, 2);
        Assert.Contains("Error: The election jobs failed and is restarting: Worker: no response", _logs.Lines);
        Assert.True(failing.IsDisposed);
        Assert.False(first.IsStopping);
    }

    [Fact]
    public async Task An_exception_in_the_elected_worker_stops_the_host_as_it_would_in_any_BackgroundService()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate host = await StartAsync(etcd);
        (await host.NextWorkerAsync()).End.SetException(new FormatException());
        await Eventually.HoldsAsync(() => host.IsStopping);
        await CandidatesAsync(etcd, 0);
    }

    [Fact]
    public async Task An_exception_of_a_worker_that_was_told_to_stop_does_not_stop_the_host()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate host = await StartAsync(etcd);
        Worker worker = await host.NextWorkerAsync();
        worker.IgnoresStop = true;
        await etcd.Client.RevokeLeaseAsync((await etcd.Client.GetLeaderAsync("jobs"))!.Lease);
        await Eventually.HoldsAsync(() => worker.Leadership.Lost.IsCancellationRequested);
        worker.End.SetException(new IOException("the call was cancelled"));
        Task next = host.NextWorkerAsync();
        await Eventually.HoldsAsync(() => next.IsCompletedSuccessfully || host.IsStopping);
        Assert.False(host.IsStopping);
    }

    [Fact]
    public async Task A_host_remains_the_leader_after_its_elected_worker_has_finished()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate host = await StartAsync(etcd);
        Worker worker = await host.NextWorkerAsync();
        worker.End.SetResult();
        await worker.ExecuteTask!;
        await etcd.AdvanceAsync(2 * s_ttl);
        Assert.Equal(worker.Leadership.Revision, (await etcd.Client.GetLeaderAsync("jobs"))?.CreateRevision);
    }

    /// <summary>
    /// The elected worker keeps running after it loses leadership. Its .NET host must still campaign again and start a new
    /// worker.
    /// </summary>
    [Fact]
    public async Task The_writes_of_an_elected_worker_are_rejected_after_it_loses_leadership()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate host = await StartAsync(etcd);
        Worker deaf = await host.NextWorkerAsync();
        deaf.IgnoresStop = true;
        Assert.True(await WritesAsync(etcd, deaf));
        await etcd.Client.RevokeLeaseAsync((await etcd.Client.GetLeaderAsync("jobs"))!.Lease);
        Worker next = await AdvanceUntilAsync(etcd, host.NextWorkerAsync());
        Assert.Equal((false, true), (await WritesAsync(etcd, deaf), await WritesAsync(etcd, next)));
        Assert.Contains(_logs.Lines, line => line.Contains("after it was told to stop", StringComparison.Ordinal));
        Assert.False(deaf.IsDisposed);
        deaf.End.SetResult();
        await Eventually.HoldsAsync(() => deaf.IsDisposed);
    }

    [Fact]
    public async Task An_elected_worker_that_cannot_reach_etcd_is_stopped_before_its_lease_can_expire()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        using Candidate host = await StartAsync(etcd, options => options.Ttl = TimeSpan.FromHours(1));
        Worker worker = await host.NextWorkerAsync();
        await etcd.StopAsync(0);
        await etcd.AdvanceAsync(TimeSpan.FromMinutes(50));
        await Eventually.HoldsAsync(() => worker.IsDisposed);
    }

    [Fact]
    public async Task A_standby_host_campaigns_again_after_its_lease_was_revoked()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        EtcdSession leader = await etcd.Client.OpenSessionAsync();
        await leader.CampaignAsync("jobs", "leader");
        using Candidate host = await StartAsync(etcd);
        await CandidatesAsync(etcd, 2);
        await etcd.Client.RevokeLeaseAsync((await etcd.Client.GetPrefixAsync("jobs/")).MaxBy(key => key.CreateRevision)!.Lease);
        await leader.DisposeAsync();
        await host.NextWorkerAsync();
        Assert.False(host.IsStopping);
    }

    [Fact]
    public async Task A_host_retries_its_election_campaign_after_an_auth_error()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.AddUserAsync("root", "secret");
        await etcd.Client.GrantRoleAsync("root", "root");
        await etcd.Client.EnableAuthAsync();
        using Candidate host = await StartAsync(etcd);
        await Eventually.HoldsAsync(() =>
            _logs.Lines.Any(line => line.StartsWith("Warning: The election jobs failed", StringComparison.Ordinal)));
        await etcd.Connect(options => options with { User = "root", Password = "secret" }).DisableAuthAsync();
        await host.NextWorkerAsync();
        Assert.False(host.IsStopping);
    }

    private static async Task<T> AdvanceUntilAsync<T>(EtcdTestCluster etcd, Task<T> task)
    {
        await Eventually.HoldsAsync(async () =>
        {
            await etcd.AdvanceAsync(TimeSpan.FromSeconds(1));
            return task.IsCompleted;
        });
        return await task;
    }

    private static async Task<bool> WritesAsync(EtcdTestCluster etcd, Worker worker) =>
        (await etcd.Client.CommitAsync(new EtcdTransaction().If(worker.Leadership.IsHeld).Then(Operation.Put("k", "v"))))
        .Succeeded;

    private static Task CandidatesAsync(EtcdTestCluster etcd, int count) =>
        Eventually.HoldsAsync(async () => await etcd.Client.CountAsync(KeyRange.Prefix("jobs/")) == count);

    private async Task<Candidate> StartAsync(EtcdTestCluster etcd, Action<LeaderElectedOptions>? configure = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(Channel.CreateUnbounded<Worker>()).AddSingleton<ILoggerFactory>(_logs)
            .AddSingleton(etcd.Connect()).AddLeaderElected<Worker>("jobs", options =>
            {
                options.Ttl = s_ttl;
                configure?.Invoke(options);
            });
        IHost host = builder.Build();
        await host.StartAsync();
        return new Candidate(host);
    }

    private sealed class Candidate(IHost host) : IDisposable
    {
        public bool IsStopping =>
            host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested;

        public Task<Worker> NextWorkerAsync() =>
            host.Services.GetRequiredService<Channel<Worker>>().Reader.ReadAsync().AsTask().WaitAsync(s_limit);

        public void Dispose() => host.Dispose();
    }

    private sealed class Worker(Channel<Worker> started, Leadership leadership) : BackgroundService
    {
        public Leadership Leadership => leadership;

        public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IgnoresStop { get; set; }

        public bool IsDisposed { get; private set; }

        public override async Task StartAsync(CancellationToken cancellationToken)
        {
            await base.StartAsync(cancellationToken);
            started.Writer.TryWrite(this);
        }

        public override void Dispose()
        {
            IsDisposed = true;
            base.Dispose();
        }

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.WhenAny(End.Task, Task.Delay(Timeout.Infinite, stoppingToken));
            if (End.Task.IsCompleted || IgnoresStop)
            {
                await End.Task;
            }
        }
    }
}
