using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Runs a scenario on Go etcd and on Quorate at the same time, each on its own bed.</summary>
internal static class Comparison
{
    /// <summary>Acts on an empty bed with the given server program. Throws if a step fails, and returns other faults.</summary>
    public delegate Task<IReadOnlyList<Fault>> Scenario(TestBed bed, string etcd);

    public static string GoEtcdctl => GoEtcd.Newest.Etcdctl;

    /// <summary>Fails if Quorate does worse, or if a step fails on either server: then there is nothing to compare.</summary>
    public static async Task AssertNoWorseAsync(Scenario scenario)
    {
        string goEtcd = GoEtcd.Newest.Etcd;
        IReadOnlyList<Fault>[] faults = await Task.WhenAll(RunAsync(scenario, goEtcd), RunAsync(scenario, Programs.Etcd));
        string worse = string.Join("\n\n", Worse(faults[0], faults[1]));
        Assert.True(worse.Length == 0, worse);
    }

    /// <summary>The faults that count. The only excuse is that another project's client has the same one on Go etcd.</summary>
    public static IEnumerable<string> Worse(IReadOnlyList<Fault> onGo, IReadOnlyList<Fault> onQuorate) =>
    [
        .. onQuorate.Where(fault => fault.IsOfOurClient || onGo.All(other => other.What != fault.What))
            .Select(fault => $"on Quorate, {fault}"),
        .. onGo.Where(fault => fault.IsOfOurClient).Select(fault => $"on Go etcd, {fault}"),
    ];

    /// <summary>Runs a scenario on one server. If anything goes wrong, the test's output gets the logs.</summary>
    public static async Task<IReadOnlyList<Fault>> RunAsync(Scenario scenario, string etcd)
    {
        await using TestBed bed = await TestBed.CreateAsync();
        try
        {
            IReadOnlyList<Fault> faults = await scenario(bed, etcd);
            if (faults.Count > 0)
            {
                TestContext.Current.AddWarning($"on {etcd}: {string.Join(", ", faults.Select(fault => fault.What))}");
                WriteLogs(string.Join('\n', faults));
            }

            return faults;
        }
        catch (Exception error)
        {
            WriteLogs(error.Message);
            throw new InvalidOperationException($"a step failed on {etcd}", error);
        }

        void WriteLogs(string cause) => TestContext.Current.TestOutputHelper!.WriteLine($"=== on {etcd}: {cause}\n{bed.Logs}");
    }
}
