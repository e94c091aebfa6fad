using System.Diagnostics;
using System.Security.Cryptography;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Tests.Aging;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>
/// Exposes a <see cref="Deployment"/> under load to passing faults, and requires all its jobs after each. QUORATE_STRESS_FAULTS
/// or QUORATE_STRESS_SECONDS sets the length of the run, QUORATE_STRESS_KINDS selects from <see cref="FaultKind.All"/>, and
/// QUORATE_FIRST_SEED is the seed of the first fault. Each further fault has the next seed.
/// </summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class ClusterStressTests(ITestOutputHelper output)
{
    /// <summary>Begins a round in which the shortages hit members, and the disks of both followers hang.</summary>
    private const int UsualSeed = 17239;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-stress-").FullName;
    private readonly Totals _totals = new();
    private string _stage = "the start";

    private static int FirstSeed => Setting("QUORATE_FIRST_SEED") ?? UsualSeed;

    [Fact]
    public async Task After_each_fault_every_job_works_and_all_responses_and_events_match_the_MVCC_history()
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        FaultKind[] kinds = FaultKind.Named(Environment.GetEnvironmentVariable("QUORATE_STRESS_KINDS"));
        Report($"logs are in {_folder}");
        try
        {
            await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
            await using var deployment = new Deployment(network, _folder, ReportDetail);
            await deployment.StartAsync(Past.Draw(RandomFrom(FirstSeed)));
            await RunAsync(deployment, kinds);
        }
        catch (Exception error)
        {
            string failure = $"{_stage} failed; logs are in {_folder}\n{(error is BrokenJobException ? error.Message : error)}";
            Report(failure);
            Assert.Fail(failure);
        }

        Directory.Delete(_folder, recursive: true);
    }

    internal static int? Setting(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? int.Parse(text) : null;

    /// <summary>The seeds from 1 on form rounds, each of which has all kinds in an order of its own.</summary>
    private static FaultKind KindOf(int seed, FaultKind[] kinds)
    {
        FaultKind[] round = [.. kinds];
        RandomFrom((seed - 1) / kinds.Length).Shuffle(round);
        return round[(seed - 1) % kinds.Length];
    }

    /// <summary>Scatters the seed, because neighbouring seeds give related numbers.</summary>
    internal static Random RandomFrom(int seed) =>
        new(BitConverter.ToInt32(SHA256.HashData(BitConverter.GetBytes(seed))));

    private async Task RunAsync(Deployment deployment, FaultKind[] kinds)
    {
        int first = FirstSeed;
        int faults = Setting("QUORATE_STRESS_FAULTS") ?? kinds.Length, seconds = Setting("QUORATE_STRESS_SECONDS") ?? 0;
        var jobs = new Jobs(deployment);
        var periodic = new PeriodicJobs(deployment);
        await jobs.PrepareAsync();
        await periodic.GrowWalAsync(megabytes: 110);
        await jobs.CheckAsync(deployment.Members[0]);
        var clock = Stopwatch.StartNew();
        int done = 0;
        for (; done < faults || clock.Elapsed.TotalSeconds < seconds; done++)
        {
            int seed = first + done;
            FaultKind kind = KindOf(seed, kinds);
            _stage = $"fault {done + 1}, seed {seed}: {kind.Name}";
            await TryAsync(deployment, jobs, kind, seed);
            await periodic.GrowWalAsync(megabytes: 3);
            await periodic.CheckAsync($"seed {seed}");
        }

        Report(_stage = $"the final check of seeds {first} to {first + done - 1}");
        await periodic.FinishAsync();
        await Task.WhenAll(deployment.Services.Select(service => service.KillAsync()));
        deployment.AssertNoWrongExit();
        Command verified = await deployment.Backup.RunAsync("verify");
        BrokenJobException.Check("verification", "backup", () => Assert.True(verified.ExitCode == 0, $"{verified}"));
        Report($"{done} faults passed in {clock.Elapsed.TotalSeconds:f0} s: {_totals}");
        Assert.True(_totals is { Calls: > 0, Events: > 0, Locks: > 0, Grants: > 0 }, "a part of the load never ran");
    }

    private async Task TryAsync(Deployment deployment, Jobs jobs, FaultKind kind, int seed)
    {
        Random random = RandomFrom(seed);
        Endpoint leader = deployment.Members[random.Next(3)];
        Service victim = kind.Victims == 0 ? leader.Service : deployment.Services[random.Next(kind.Victims)];
        Report(_stage += $" on {victim.Name} (leader {leader.Name})");
        await deployment.MakeLeaderAsync(leader);
        await using RecordedLoad load = await RecordedLoad.StartAsync(deployment, seed);
        var trial = new Trial(deployment, jobs, load, random, leader, victim, ReportDetail);
        await kind.RunAsync(trial);
        ReportDetail("checking");
        await deployment.ServingAsync();

        // Some jobs are done only by the leader.
        await deployment.MakeLeaderAsync(trial.Member);
        await jobs.CheckAsync(trial.Member);
        await load.CheckAsync(trial.Member, _totals);
        await jobs.CompactAndCompareAsync(load.First);
        if (victim.Heap != Service.UsualHeap)
        {
            await trial.RenewVictimAsync();
        }

        await victim.RestartIfExitedAsync();
        victim.MayFail = false;
    }

    private void ReportDetail(string text) => Report($"  {text}");

    private void Report(string text)
    {
        string line = $"{DateTime.UtcNow:HH:mm:ss.f} {text}";
        lock (_totals)
        {
            output.WriteLine(line);
            File.AppendAllLines($"{_folder}/journal", [line]);
        }
    }
}
