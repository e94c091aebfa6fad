using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>Leases that are kept alive on streams, each renewed again when it was renewed.</summary>
public static class KeepAliveLoad
{
    private const int Connections = 16;
    private const int StreamsPerConnection = 16;
    private const int Seconds = 36_000;

    /// <summary>Grants so many, with the numbers from 1 on.</summary>
    public static Sample Grant(ServerUnderTest server, int leases)
    {
        byte[][] grants = [.. Enumerable.Range(1, leases).Select(id =>
            new LeaseGrantRequest { ID = id, TTL = Seconds }.ToByteArray())];
        return new UnaryLoad(server, Requests.Grant, grants) { SendsEachOnce = true }.Run(TimeSpan.Zero);
    }

    /// <summary>Renews any of the leases.</summary>
    public static Figure[] Renew(ServerUnderTest server, int leases, TimeSpan duration)
    {
        long renewed = 0;
        TimeSpan cpu = server.CpuTime();
        var watch = Stopwatch.StartNew();
        Thread[] threads = [.. Enumerable.Range(0, Connections).Select(index => new Thread(() =>
        {
            using var connection = new LeanConnection(server.Addresses[index % server.Addresses.Count], 2379, Requests.KeepAlive);
            var random = new Random(index);
            var counters = new Dictionary<uint, MessageCounter>();
            void Send(uint stream) => connection.Send(stream,
                new LeaseKeepAliveRequest { ID = random.Next(leases) + 1 }.ToByteArray());
            for (int count = 0; count < StreamsPerConnection; count++)
            {
                uint stream = connection.Open();
                counters[stream] = new MessageCounter();
                Send(stream);
            }

            while (watch.Elapsed < duration)
            {
                connection.Flush();
                connection.Receive((stream, data) =>
                {
                    int count = counters[stream].Take(data);
                    Interlocked.Add(ref renewed, count);
                    for (; count > 0; count--)
                    {
                        Send(stream);
                    }
                }, _ => { });
            }
        }))];
        foreach (Thread thread in threads)
        {
            thread.Start();
        }

        foreach (Thread thread in threads)
        {
            thread.Join();
        }

        return
        [
            new("renewals/s", renewed / watch.Elapsed.TotalSeconds),
                new("CPU us/renewal", (server.CpuTime() - cpu).TotalMicroseconds / renewed),
            new("own MiB", server.OwnMiB()),
        ];
    }
}
