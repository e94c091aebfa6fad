using System.Globalization;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Reads the results of a Quorate member's divergence check, which compares its keys with those of Go etcd members.
/// </summary>
internal static class DivergenceReports
{
    /// <summary>
    /// Runs the divergence check 200 times as often as by default, so that even a short test would reveal false alarms.
    /// </summary>
    public const string FrequentChecks = "--divergence-check-time=50ms";

    private const string Comparisons = "quorate_divergence_hash_comparisons_total ";
    private const string Mismatches = "quorate_divergence_hash_mismatches_total ";

    /// <summary>
    /// Waits until the member next compares its key-value hash with those of its peers. Then asserts that the member has never
    /// logged a divergence or counted a hash mismatch. Even one mismatch fails the test, because the member would have reported
    /// it as a divergence if writes had stopped.
    /// </summary>
    /// <returns>The number of comparisons so far.</returns>
    public static async Task<long> AssertNoneAsync(ClusterMember member)
    {
        long before = await ReadAsync(member, Comparisons), count = before;
        await Eventually.HoldsAsync(async () => (count = await ReadAsync(member, Comparisons)) > before,
            () => $"{member.Name} compares no hashes: {member.Program!.Output}");
        Assert.DoesNotContain(member.Program!.Output.Split('\n'), line =>
            line.Contains("the difference began", StringComparison.Ordinal)
            || line.Contains("failed to compare keys", StringComparison.Ordinal));
        Assert.Equal(0, await ReadAsync(member, Mismatches));
        return count;
    }

    private static async Task<long> ReadAsync(ClusterMember member, string metric)
    {
        using var http = new HttpClient();
        string metrics = await http.GetStringAsync($"{member.Host.ClientUrl}/metrics");
        string line = metrics.Split('\n').Single(each => each.StartsWith(metric, StringComparison.Ordinal));
        return long.Parse(line[metric.Length..], CultureInfo.InvariantCulture);
    }
}
