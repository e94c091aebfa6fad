using System.Text;
using System.Text.Json;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>The life of a cluster with a secret, under load and with certificates that last three seconds.</summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class SecretLifeCycleTests : IAsyncDisposable
{
    private const int Renewals = 20;
    private const string Voter = "this member is a voter of its cluster";

    /// <summary>Two thirds of the lifetime, less the fraction of a second that X.509 cuts off.</summary>
    private static readonly TimeSpan s_leastValidity = TimeSpan.FromSeconds(1);

    private readonly SecretCluster _cluster = new("https");
    private readonly CaKeys _keys = new();
    private readonly Random _random = new(1);

    private string AppProfile => $"{_cluster.Folder}/app.profile";

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Renewals_and_a_rotation_fail_no_call_and_a_wiped_member_and_restores_lose_no_write()
    {
        await InitAsync();
        await using var backup = new RunningBackup($"{_cluster.Folder}/backup", $"--profile={_cluster.AdminProfile}",
            "--compression=none"); // The search for keys has to see the content.
        await using var load = new ProfileLoad(AppProfile, _cluster.Endpoints.Split(','));
        long term = await TermAsync();
        load.Start();
        await using (var serials = new SerialNumbers(_cluster.Members))
        {
            // By then, the certificates of the first connections have expired.
            await serials.ReachAsync(5);
            await RotateAsync(load);
            backup.Start();

            // The first certificate is no renewal, and neither are the two that the rotation causes.
            await serials.ReachAsync(Renewals + 3);
        }

        await load.ProgressAsync();
        AssertNoFailure(load, hadElection: await TermAsync() != term);

        ClusterMember wiped = _cluster.Members[1];
        await WipeAsync(wiped);
        wiped.Restart();
        await Eventually.HoldsAsync(() => Task.FromResult(wiped.Program!.Output.Contains(Voter, StringComparison.Ordinal)),
            () => "the wiped member has not rejoined", seconds: 300);
        await load.ProgressAsync();
        await load.StopAsync();
        await AssertAllThereAsync(load, wiped);

        string snapshot = $"{_cluster.Folder}/snapshot.db";
        await (_cluster.Admin with { Endpoints = wiped.Host.ClientUrl }).UntilAsync(_ => true, "snapshot", "save", snapshot);
        await backup.HasAsync(load.Acknowledged.Values.Max());
        await backup.Program!.StopAsync();
        await WipeAllAsync();
        await RestoreAsync(load, "snapshot", "restore", snapshot);
        await RestoreAsync(load, "backup", "restore", backup.Folder);

        Assert.Equal(["cluster.secret", "m1.secret", "m2.secret", "m3.secret"], _keys.FindIn(_cluster.Folder));
        Assert.False(_keys.AreIn(Encoding.UTF8.GetBytes(backup.Output)));
    }

    /// <summary>
    /// Only a stalled machine excuses a failure: it can cause an election, or make a handshake outlast the certificate.
    /// </summary>
    private static void AssertNoFailure(ProfileLoad load, bool hadElection) => Assert.All(load.Failures, failure => Assert.True(
        (hadElection && failure.Error is { IsTransient: true, Kind: not EtcdErrorKind.Other })
        || (failure.Duration > s_leastValidity && failure.Error.Message.Contains("expired", StringComparison.Ordinal)),
        $"{failure}"));

    private async Task InitAsync()
    {
        await _cluster.CreateSecretAsync();
        _keys.AddFrom(_cluster.Secret);
        await _cluster.InitAsync("--cluster-secret-cert-lifetime=3s", "--log-level=debug");
        foreach (string command in (string[])["role add app", "user add app --no-password", "user grant-role app app",
            $"role grant-permission app readwrite {ProfileLoad.Prefix} --prefix"])
        {
            await _cluster.ChangeAsync(command);
        }

        await _cluster.IssueAsync("app", AppProfile);

        // A linearizable read, after which each member knows the user.
        await _cluster.ChangeAsync("endpoint health");
    }

    private async Task RotateAsync(ProfileLoad load)
    {
        await _cluster.Admin.RunAsync("cluster", "secret", "rotate", _cluster.Secret);
        _keys.AddFrom(_cluster.Secret);
        await DistributeAsync(load);
        await _cluster.StatusSaysAsync("still used by app");
        await _cluster.IssueAsync("root", _cluster.AdminProfile);
        await _cluster.IssueAsync("app", AppProfile);

        // The long-lived connections still depend on the previous CA.
        Assert.NotEqual(0, (await _cluster.Admin.TryAsync("cluster", "secret", "retire", _cluster.Secret)).ExitCode);
        await load.StopAsync();
        load.Start();
        await _cluster.RetireAsync();
        await DistributeAsync(load);
        await _cluster.SettledAsync();
    }

    /// <summary>Copies the secret to the members in a random order, with calls in each state in between.</summary>
    private async Task DistributeAsync(ProfileLoad load)
    {
        var lacking = new Queue<ClusterMember>(_cluster.Members.OrderBy(_ => _random.Next()));
        while (lacking.TryDequeue(out ClusterMember? member))
        {
            _cluster.CopySecretTo(member);
            if (lacking.Count > 0)
            {
                await _cluster.StatusSaysAsync($"is missing on {string.Join(", ", lacking.Select(each => each.Name).Order())}.");
            }

            await load.ProgressAsync();
        }
    }

    /// <summary>Restores one member, lets the others join it, checks them, and wipes them again.</summary>
    private async Task RestoreAsync(ProfileLoad load, params string[] command)
    {
        await Command.OutputAsync(Programs.Etcdutl, [.. command, $"--data-dir={_cluster.Members[0].DataDirectory}"]);
        _cluster.Members.ForEach(member => member.Restart());
        await _cluster.SettledAsync();
        await Task.WhenAll(_cluster.Members.Select(member => AssertAllThereAsync(load, member)));
        Assert.Contains("Authentication Status: true", await _cluster.Admin.UntilAsync(_ => true, "auth", "status"));
        await WipeAllAsync();
    }

    private Task WipeAllAsync() => Task.WhenAll(_cluster.Members.Select(WipeAsync));

    private async Task WipeAsync(ClusterMember member)
    {
        await member.KillAsync();
        Assert.False(_keys.AreIn(Encoding.UTF8.GetBytes(member.Program!.Output)));
        Assert.Empty(_keys.FindIn(member.DataDirectory));
        Directory.Delete(member.DataDirectory, recursive: true);
    }

    private async Task AssertAllThereAsync(ProfileLoad load, ClusterMember member)
    {
        Ctl app = _cluster.With($"--profile={AppProfile}") with { Endpoints = member.Host.ClientUrl };
        string values = await app.UntilAsync(_ => true, "get", ProfileLoad.Prefix, "--prefix", "--print-value-only");
        Assert.Empty(load.Acknowledged.Keys.Except(values.Split('\n')));
    }

    private async Task<long> TermAsync()
    {
        using var response = JsonDocument.Parse(await _cluster.Admin.UntilAsync(_ => true, "get", "key", "--write-out=json"));
        return response.RootElement.GetProperty("header").GetProperty("raft_term").GetInt64();
    }
}
