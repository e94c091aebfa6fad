using System.Globalization;
using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>
/// Checks automatic compaction and the WAL purge, which run only twice a minute. What they owe is noted after each fault and
/// required a minute later, so that the next faults need not wait.
/// </summary>
internal sealed partial class PeriodicJobs(Deployment deployment)
{
    private readonly Queue<(string Fault, DateTime Time, (string Member, string Path)[] Segments)> _owed = new();
    private DateTime _compacted;

    /// <summary>Grows the WAL but not the database, with transactions whose puts are in the branch that is not taken.</summary>
    public async Task GrowWalAsync(int megabytes)
    {
        Endpoint member = deployment.Members[0];
        var put = new PutRequest { Key = Endpoint.Bytes("filler"), Value = Endpoint.Bytes(new string('x', 1_000_000)) };
        var filler = new TxnRequest { Failure = { new RequestOp { RequestPut = put } } };
        for (int written = 0; written < megabytes; written++)
        {
            await deployment.RequireAsync("large write", member.Name,
                async deadline => await member.Calls.Kv.TxnAsync(filler, deadline: deadline));
        }
    }

    public Task CheckAsync(string fault)
    {
        FindCompactions();
        _owed.Enqueue((fault, DateTime.UtcNow, [.. deployment.Cluster.Members.SelectMany(SurplusSegments)]));
        return RequireAsync(DateTime.UtcNow - (2 * Deployment.Retention));
    }

    /// <summary>Waits for all that is still owed.</summary>
    public Task FinishAsync() => RequireAsync(DateTime.MaxValue);

    /// <summary>A member keeps the segment with its last snapshot, and may keep the one before.</summary>
    private static IEnumerable<(string, string)> SurplusSegments(ClusterMember member) =>
        Directory.GetFiles($"{member.DataDirectory}/member/wal", "*.wal").Order(StringComparer.Ordinal).SkipLast(2)
            .Select(path => (member.Name, path));

    private async Task RequireAsync(DateTime notedBefore)
    {
        while (_owed.Count > 0 && _owed.Peek().Time < notedBefore)
        {
            (string fault, DateTime time, (string Member, string Path)[] segments) = _owed.Dequeue();
            await RequireAsync($"automatic compaction since {fault}", "the leader", "none is logged",
                () => FindCompactions() > time);
            foreach ((string member, string path) in segments)
            {
                await RequireAsync($"WAL purge since {fault}", member, $"{path} remains", () => !File.Exists(path));
            }
        }
    }

    private Task RequireAsync(string job, string place, string failure, Func<bool> isDone) =>
        deployment.RequireAsync(job, place, async _ =>
        {
            if (!isDone())
            {
                // A compaction needs new revisions, and a purge needs a snapshot.
                await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => deployment.MarkAsync()));
                Assert.Fail(failure);
            }
        });

    /// <summary>Returns the time of the latest automatic compaction.</summary>
    private DateTime FindCompactions() => _compacted = deployment.Members
        .SelectMany(member => Compactions().Matches(member.Service.Program.Output))
        .Select(match => DateTimeOffset.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture).UtcDateTime)
        .Append(_compacted).Max();

    [GeneratedRegex("""ts":"([^"]+)","caller":"[^"]*","msg":"completed auto periodic compaction""")]
    private static partial Regex Compactions();
}
