using System.Buffers.Binary;
using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>
/// Kubernetes' transaction on large objects. Three API servers watch the objects, and ask for their previous values too.
/// </summary>
internal static class WatchedUpdateRows
{
    private const int Objects = 100;
    private const int Writers = 4;
    private const int Watchers = 3;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("watched70k", Group.Common, (server, duration) => Measure(server, duration, 70_000)),
        new("watched300k", Group.Common, (server, duration) => Measure(server, duration, 300_000)),
    ];

    private static Figure[] Measure(ServerUnderTest server, TimeSpan duration, int size)
    {
        byte[] value = new byte[size];
        new Random(1).NextBytes(value);
        string folder = $"watched{size}";
        byte[][] updates = [.. Enumerable.Range(0, Objects).Select(number => UpdateOf(Requests.Key(folder, number), value))];

        // Every object gets a previous value, and the history of earlier rounds goes.
        Update(server, updates, calls => calls < Objects / Writers);
        server.Compact(waits: true);

        ByteString prefix = ByteString.CopyFromUtf8($"{folder}/");
        WatchRequest request = Requests.WatchOf(prefix, rangeEnd: Requests.EndOf(prefix));
        request.CreateRequest.PrevKv = true;
        using var watches = new WatchLoad(server, Watchers, _ => request);
        TimeSpan cpu = server.CpuTime();
        var watch = Stopwatch.StartNew();
        double[] latencies = Update(server, updates, _ => watch.Elapsed < duration);

        // A response may have several events, so only the bytes tell when all have arrived.
        return SpinWait.SpinUntil(() => watches.ReceivedBytes >= 2L * size * Watchers * latencies.Length, TimeSpan.FromMinutes(1))
            ? new Sample(watch.Elapsed, latencies, server.CpuTime() - cpu, server.OwnMiB(), Errors: 0).Figures
            : throw new IOException("the watchers have not received all updates");
    }

    /// <summary>Lets each writer update its own objects in turn. Returns the sorted latencies in milliseconds.</summary>
    /// <param name="continues">Whether a writer makes another call after so many.</param>
    private static double[] Update(ServerUnderTest server, byte[][] updates, Func<int, bool> continues)
    {
        Task<List<double>>[] writers = [.. Enumerable.Range(0, Writers)
            .Select(index => Task.Factory.StartNew(() => Write(index), TaskCreationOptions.LongRunning))];
        return [.. Task.WhenAll(writers).GetAwaiter().GetResult().SelectMany(latencies => latencies).Order()];

        List<double> Write(int index)
        {
            using var connection = new LeanConnection(server.Addresses[index % server.Addresses.Count], 2379, Requests.Txn);
            List<double> latencies = [];
            while (continues(latencies.Count))
            {
                long start = Stopwatch.GetTimestamp();
                Call(connection, updates[(index + (latencies.Count * Writers)) % Objects]);
                latencies.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            }

            return latencies;
        }
    }

    private static void Call(LeanConnection connection, byte[] framed)
    {
        bool isAnswered = false, hasEnded = false;
        connection.Upload(framed, (_, _) => isAnswered = true, _ => hasEnded = true);
        while (!hasEnded)
        {
            connection.Flush();
            connection.Receive((_, _) => isAnswered = true, _ => hasEnded = true);
        }

        if (!isAnswered)
        {
            throw new IOException("an update has failed");
        }
    }

    /// <summary>Encodes an update after gRPC's prefix. Its comparison always holds, so that it can be sent many times.</summary>
    private static byte[] UpdateOf(ByteString key, byte[] value)
    {
        var compare = new Compare
        {
            Key = key,
            Target = Compare.Types.CompareTarget.Mod,
            Result = Compare.Types.CompareResult.Less,
            ModRevision = long.MaxValue,
        };
        var update = new TxnRequest
        {
            Compare = { compare },
            Success = { new RequestOp { RequestPut = new() { Key = key, Value = UnsafeByteOperations.UnsafeWrap(value) } } },
            Failure = { new RequestOp { RequestRange = new() { Key = key } } },
        };
        const int Prefix = 5;
        byte[] framed = new byte[Prefix + update.CalculateSize()];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), framed.Length - Prefix);
        update.WriteTo(framed.AsSpan(Prefix));
        return framed;
    }
}
