using System.Globalization;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Reads the results of a Quorate member's divergence check, which compares its keys with those of Go etcd members.
/// </summary>
internal static class DivergenceReports
{
    /// <summary>
    /// Makes a Quorate member compare its keys with those of Go etcd members 200 times as often as by default. Even a short test
    /// then reveals false reports of a difference.
    /// </summary>
    public const string FrequentChecks = "--divergence-check-time=50ms";

    private const string Comparisons = "quorate_divergence_hash_comparisons_total ";
    private const string Mismatches = "quorate_divergence_hash_mismatches_total ";

    /// <summary>
    /// Waits until the member next compares its key-value hash with those of its peers. Then asserts that no comparison so far
    /// has found a difference. The member logs a mismatch as a divergence only once writes stop, so the mismatch metric is
    /// checked as well as the log.
    /// </summary>
    /// <returns>The number of comparisons so far.</returns>
    public static async Task<long> AssertNoneAsync(ClusterMember member)
    {
        long before = await ReadAsync(member, Comparisons), count = before;
        await Eventually.HoldsAsync(async () => (count = await ReadAsync(member, Comparisons)) > before,
            () => $"{member.Name} compares no hashes: {member.Program!.Output}");
        Assert.DoesNotContain(member.Program!.Output.Split('\n'), line =>
            line.Contains("the difference began", StringComparison.Ordinal)
            || line.Contains("\"task\":\"divergence-check\"", StringComparison.Ordinal));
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
