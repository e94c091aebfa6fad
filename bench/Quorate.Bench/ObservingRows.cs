using System.Diagnostics;
using System.Text.Json.Nodes;
using Google.Protobuf;

namespace Quorate.Bench;

/// <summary>How fast and how exact <c>etcdctl du</c> and <c>top</c> are, and what the audit log costs.</summary>
public static class ObservingRows
{
    private const int Keys = 1_000_000;
    private const int ValueSize = 64;

    /// <summary>What "du" counts for a revision, apart from its key and value.</summary>
    private const int Overhead = 64;

    /// <summary>Gets every twentieth put. The others go to 10,000 folders.</summary>
    private const string Events = "/registry/events/";

    public static readonly IReadOnlyList<Row> All =
    [
        new("du-top", Group.Own, DuAndTop) { IsOnlyOurs = true },
        new("audit", Group.Own, Audit) { IsOnlyOurs = true, Flags = [$"--audit-log={ServerUnderTest.OwnDirectory}.audit"] },
    ];

    private static string FolderOf(int number) =>
        number % 20 == 0 ? $"{Events}ns-{number % 997}" : $"/registry/kind-{number % 10_007}";

    private static Figure[] DuAndTop(ServerUnderTest server, TimeSpan duration)
    {
        new UnaryLoad(server, Requests.Put, Keys, number => Requests.PutOf(number, ValueSize, FolderOf(number)).ToByteArray())
        {
            SendsEachOnce = true,
        }.Run(TimeSpan.Zero);
        JsonNode top = JsonNode.Parse(server.RunEtcdctl("top", "--by=prefix", "--window=1h", "-w=json"))!;
        JsonNode events = top["rows"]!.AsArray().First(row => $"{row!["prefix"]}" == ByteString.CopyFromUtf8(Events).ToBase64())!;

        var watch = Stopwatch.StartNew();
        JsonNode total = JsonNode.Parse(server.RunEtcdctl("du", "-w=json"))!["total"]!;
        watch.Stop();
        long bytes = Enumerable.Range(0, Keys)
            .Sum(each => (long)Requests.Key(FolderOf(each), each).Length + ValueSize + Overhead);
        return
        [
            new("du ms", watch.Elapsed.TotalMilliseconds), new("du error, keys", (long)total["keys"]! - Keys),
            new("du error, bytes", (long)total["live_bytes"]! - bytes),
            new("top error %", 100 * (((double)events["writes"]! / (Keys / 20)) - 1)),
        ];
    }

    /// <summary>The audit log has a thread of its own. Its time is steadier than the difference between two runs.</summary>
    private static Figure[] Audit(ServerUnderTest server, TimeSpan duration)
    {
        Sample puts = new UnaryLoad(server, Requests.Put, Requests.Each(number => Requests.PutOf(number))).Run(duration);
        TimeSpan audit = server.CpuTimeOfThread("audit");
        return [.. puts.Figures, new("added CPU %", 100 * audit / (puts.Cpu - audit))];
    }
}
