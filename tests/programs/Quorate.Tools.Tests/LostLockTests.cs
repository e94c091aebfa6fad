using System.Globalization;
using Quorate.Client;
using Quorate.Etcdctl.ChildProcesses;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>What "etcdctl lock" does if it loses the lock while its command runs.</summary>
[Collection("console")]
[NotOnWindows]
public sealed class LostLockTests : IDisposable
{
    private const string Lost = "Error: lock lost while the command was running";

    /// <summary>Writes its process id into a file, and runs until that is deleted.</summary>
    private const string Step = """echo $$ > "$0.new"; mv "$0.new" "$0"; while [ -e "$0" ]; do sleep 0.02; done""";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-lock-");

    private string Marker => Path.Combine(_folder.FullName, "running");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(true, 0, 1)]
    [InlineData(false, 0, 1)]
    [InlineData(true, 7, 7)]
    public async Task A_lost_lock_is_reported_and_is_a_failure(bool revokes, int commandCode, int expected)
    {
        (int code, _, string error) = await LoseAsync(revokes,
            ["--kill-on-loss=false", "--", "sh", "-c", $"{Step}; exit {commandCode}", Marker], () => File.Delete(Marker));

        Assert.Equal(expected, code);
        Assert.Contains(Lost, error);
    }

    [Theory]
    [InlineData("")]
    [InlineData("trap '' TERM;")]
    public async Task By_default_a_loss_ends_a_script_and_the_step_that_it_runs(string trap)
    {
        (int code, _, string error) =
            await LoseAsync(revokes: true, ["--", "sh", "-c", """sh -c "$1" "$0"; :""", Marker, trap + Step]);

        Assert.Equal(255, code);
        Assert.Contains(Lost, error);
        Assert.Matches("--ttl.*--kill-on-loss=false", error);
        Assert.Contains("Error: signal: terminated", error);
        int step = int.Parse(await File.ReadAllTextAsync(Marker), CultureInfo.InvariantCulture);
        await Eventually.HoldsAsync(() => !ProcessTable.IsRunning(step));
    }

    [Fact]
    public async Task A_command_stops_waiting_for_its_lock_when_no_member_renews_its_lease()
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
        await cluster.Client.PutAsync("door/holder", "");
        Task<(int, string, string)> waiting =
            InProcessEtcdctl.RunAsync([$"--endpoints={cluster.Endpoints[0]}", "lock", "--ttl=3", "door", "touch", Marker]);
        await Eventually.HoldsAsync(async () => waiting.IsCompleted || (await cluster.Client.GetPrefixAsync("door/")).Count == 2);

        await cluster.StopAsync(0);

        (int code, _, string error) = await waiting.WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal((1, false), (code, File.Exists(Marker)));
        Assert.Contains("session is expired", error);
    }

    [Fact]
    public Task A_release_outlasts_an_outage_within_the_TTL() => HoldInOutageAsync(async (cluster, held) =>
    {
        Task<bool> releasing = held.ReleaseAsync(CancellationToken.None);
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(30));
        await cluster.StartAsync(0);

        Assert.True(await releasing);
        Assert.Empty(await cluster.Client.GetPrefixAsync("door/"));
    });

    [Theory]
    [InlineData(0, false)]
    [InlineData(61, true)]
    public Task After_one_TTL_a_release_fails_only_if_the_lease_may_have_expired_before(int minutesBefore, bool fails) =>
        HoldInOutageAsync(async (cluster, held) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromMinutes(minutesBefore));
            Task<bool> releasing = held.ReleaseAsync(CancellationToken.None);
            await cluster.AdvanceAsync(held.Ttl);

            Exception? error = await Record.ExceptionAsync(async () => Assert.True(await releasing));
            Assert.Equal(fails ? typeof(EtcdException) : null, error?.GetType());
        });

    [Fact]
    public Task A_signal_ends_the_wait_for_a_release() => HoldInOutageAsync(async (_, held) =>
    {
        using var signal = new CancellationTokenSource();
        Task<bool> releasing = held.ReleaseAsync(signal.Token);
        await signal.CancelAsync();

        await Assert.ThrowsAsync<EtcdException>(() => releasing);
    });

    private static async Task HoldInOutageAsync(Func<EtcdTestCluster, HeldLockOrLeadership, Task> test)
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
        await using HeldLockOrLeadership held = await HeldLockOrLeadership.AcquireAsync(cluster.Client, [.. "door"u8], "",
            ttl: 3600, new() { TrustedPart = null }, CancellationToken.None);
        await cluster.StopAsync(0);
        await test(cluster, held).WaitAsync(TimeSpan.FromMinutes(1));
    }

    private async Task<(int, string, string)> LoseAsync(bool revokes, string[] words, Action? afterwards = null)
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
        Task<(int, string, string)> running =
            InProcessEtcdctl.RunAsync([$"--endpoints={cluster.Endpoints[0]}", "lock", "--ttl=20", "door", .. words]);
        await Eventually.HoldsAsync(() => File.Exists(Marker) || running.IsCompleted);
        EtcdPair key = Assert.Single(await cluster.Client.GetPrefixAsync("door/"));
        await (revokes ? cluster.Client.RevokeLeaseAsync(key.Lease) : cluster.Client.DeleteAsync(key.KeyText));
        afterwards?.Invoke();
        return await running.WaitAsync(TimeSpan.FromMinutes(1));
    }
}
