using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>
/// The shape of a very large Kubernetes cluster: objects of 10 to 70 kB, with as much history. Each round rewrites every object
/// as fast as the server allows, and then compacts to the end of the round before. That needs three times the live data.
/// </summary>
internal static class ChurnRows
{
    private const int Compactions = 10;
    private const int SmallestObject = 10_000;
    private const int LargestObject = 70_000;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("churn", Group.Own, (server, _) => Churn(server, liveBytes: 300_000_000)),
        new("churn-cold", Group.Own, (server, _) => Churn(server, liveBytes: 300_000_000, oneIn: 10)),
        new("churn5g", Group.Own, (server, _) => Churn(server, liveBytes: 5_000_000_000)),
    ];

    /// <param name="oneIn">Only one in so many objects changes, and there are as many times more rounds.</param>
    private static Figure[] Churn(ServerUnderTest server, long liveBytes, int oneIn = 1)
    {
        var random = new Random(1);
        int[] keys = [.. Enumerable.Range(0, (int)(liveBytes / ((SmallestObject + LargestObject) / 2)))];
        int[] sizes = [.. keys.Select(_ => random.Next(SmallestObject, LargestObject + 1))];
        byte[] content = new byte[LargestObject];
        random.NextBytes(content);
        double live = sizes.Sum(size => (long)size);

        Rewrite();
        keys = keys[..(keys.Length / oneIn)];
        double changing = keys.Sum(key => (long)sizes[key]);
        long mark = server.Status().Header.Revision, mostInUse = 0;
        List<Sample> rounds = [];
        for (int round = 0; round <= Compactions * oneIn; round++)
        {
            rounds.Add(Rewrite());
            StatusResponse status = server.Status();
            mostInUse = Math.Max(mostInUse, status.DbSizeInUse);
            if (round < Compactions * oneIn)
            {
                server.Ask(Requests.Compact, new CompactionRequest { Revision = mark });
                mark = status.Header.Revision;
            }
        }

        var all = new Sample(TimeSpan.FromTicks(rounds.Sum(round => round.Time.Ticks)),
            [.. rounds.SelectMany(round => round.Latencies).Order()], TimeSpan.FromTicks(rounds.Sum(round => round.Cpu.Ticks)),
            rounds[^1].OwnMiB, rounds.Sum(round => round.Errors));
        return
        [
            .. all.Figures, new("MB/s", rounds.Count * changing / 1e6 / all.Time.TotalSeconds),
            new("most bytes in use per live byte", mostInUse / live),
        ];

        Sample Rewrite()
        {
            random.Shuffle(keys);
            return new UnaryLoad(server, Requests.Put, keys.Length, Encode) { SendsEachOnce = true, Streams = 4 }.Run(default);
        }

        byte[] Encode(int number) => new PutRequest
        {
            Key = Requests.Key("objects", keys[number]),
            Value = UnsafeByteOperations.UnsafeWrap(content.AsMemory(0, sizes[keys[number]])),
        }.ToByteArray();
    }
}
