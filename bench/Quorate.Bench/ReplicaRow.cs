using System.Diagnostics;
using System.Net;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>What learners that nobody promotes take off three voters, and what a distant or suspended one costs them.</summary>
internal sealed class ReplicaRow(ServerUnderTest voters) : IDisposable
{
    private const int Rounds = 5;
    private const int Watchers = 10_000;
    private const int WatchedPuts = 50;
    private const int Reads = 100_000;
    private const int LargePuts = 20_000;
    private const int PortBehindLink = 2381;

    private static readonly TimeSpan s_distance = TimeSpan.FromMilliseconds(200);

    private readonly List<Replica> _replicas = [];
    private int _started;

    public static Row Row { get; } = new("replicas", Group.Own, (voters, duration) =>
    {
        using var row = new ReplicaRow(voters);
        return [.. row.CompareReaders(), .. row.ComparePuts(duration / Rounds), .. row.CompareMemory()];
    })
    {
        Members = 3,
        IsOnlyOurs = true,
        Flags = ["--max-learners=2"],
    };

    public void Dispose()
    {
        foreach (Replica replica in _replicas)
        {
            replica.Process.Kill();
            replica.Process.WaitForExit();
            replica.Process.Dispose();
            replica.Link?.Dispose();
        }

        _replicas.Clear();
    }

    /// <summary>Both places get the same number of reads and events, so the voters' CPU is that for the same work.</summary>
    private Figure[] CompareReaders()
    {
        Rows.Fill(voters);
        Replica[] pair = [Add(isDistant: false), Add(isDistant: false)];
        using var replicas = new ServerUnderTest(pair.Select(each => each.Process), [.. pair.Select(each => each.Address)]);
        Figure[] figures = InRounds(() =>
        {
            (double before, double after) = (Serve(voters), Serve(replicas));
            return
            [
                new("voters' CPU ms, readers at the voters", before), new("voters' CPU ms, readers at two replicas", after),
                new("share left to the voters", after / before),
                new("voters' CPU ms, serializable readers at two replicas", Serve(replicas, isSerializable: true)),
            ];
        });
        RemoveAll();
        return figures;
    }

    /// <summary>Returns the voters' CPU in milliseconds while some members serve the watchers and the reads.</summary>
    private double Serve(ServerUnderTest members, bool isSerializable = false)
    {
        ByteString key = ByteString.CopyFromUtf8("watched");
        byte[][] ranges = Requests.Each(number => Requests.RangeOf(number, isSerializable));
        using var watches = new WatchLoad(members, Watchers, _ => key);
        TimeSpan before = voters.CpuTime();
        Task<Sample> reading = Task.Run(() =>
            new UnaryLoad(members, Requests.Range, Reads, number => ranges[number % ranges.Length]) { SendsEachOnce = true }
                .Run(TimeSpan.Zero));
        for (int put = 1; put <= WatchedPuts; put++)
        {
            voters.Ask(Requests.Put, new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[256]) });
            watches.Await((put + 1L) * Watchers);
        }

        ThrowOnErrors(reading.Result);
        return (voters.CpuTime() - before).TotalMilliseconds;
    }

    private Figure[] ComparePuts(TimeSpan turn) => InRounds(() =>
    {
        voters.Compact(waits: true);
        Figure[] alone = Put("no replica", turn);
        Replica replica = Add(isDistant: true);
        var watch = Stopwatch.StartNew();
        voters.WaitForAnswer(replica.Address, replica.Process, isSerializable: false);
        Figure read = new("read at the distant replica ms", watch.Elapsed.TotalMilliseconds);
        Figure[] distant = Put("distant replica", turn);
        ServerUnderTest.Suspend(replica.Process);
        Figure[] suspended = Put("suspended replica", turn);
        RemoveAll();
        return [.. alone, .. distant, .. suspended, read];
    });

    /// <summary>Few clients leave processor time to the replica, which in production has a host of its own.</summary>
    private Figure[] Put(string beside, TimeSpan turn)
    {
        Sample sample = new UnaryLoad(voters, Requests.Put, Requests.Each(number => Requests.PutOf(number)))
        {
            Connections = 3,
            Streams = 4,
        }.Run(turn);
        ThrowOnErrors(sample);
        return [.. sample.Figures.Where(figure => figure.Name != "own MiB")
            .Select(figure => figure with { Name = $"puts, {beside}: {figure.Name}" })];
    }

    /// <summary>A leader that kept the log for a suspended replica would grow by all that is written, which is 312 MiB.</summary>
    private Figure[] CompareMemory()
    {
        voters.Reset();
        double alone = WriteLargeValues();
        voters.Reset();
        ServerUnderTest.Suspend(Add(isDistant: false).Process);
        return [new("leader's MiB, no replica", alone), new("leader's MiB, suspended replica", WriteLargeValues())];
    }

    private double WriteLargeValues()
    {
        byte[][] puts = [.. Enumerable.Range(0, 100).Select(number => Requests.PutOf(number, 16 * 1024).ToByteArray())];
        Sample sample = new UnaryLoad(voters, Requests.Put, LargePuts, number => puts[number % puts.Length])
        {
            SendsEachOnce = true,
            Streams = 1,
        }.Run(TimeSpan.Zero);
        ThrowOnErrors(sample);
        return sample.OwnMiB;
    }

    /// <summary>Starts a replica, and returns when it serves.</summary>
    private Replica Add(bool isDistant)
    {
        int index = voters.Addresses.Count + _started++;
        string address = $"{voters.Addresses[0][..^1]}{index + 1}";
        TcpLink? link = isDistant ? new TcpLink(IPEndPoint.Parse($"{address}:{PortBehindLink}"), port: 2380) : null;
        Process process = voters.StartMember(address, index, "--join", Tls.Url(voters.Addresses[0], 2379), "--join-as-learner",
            "--listen-peer-urls", Tls.Url(address, isDistant ? PortBehindLink : 2380));
        _replicas.Add(new Replica(process, address, link));
        voters.WaitForAnswer(address, process, isSerializable: false);

        // Each member fetches its messages from the sender, so the link carries only those of the replica, and in one direction.
        link?.RoundTrip = 2 * s_distance;
        return _replicas[^1];
    }

    private void RemoveAll()
    {
        Dispose();
        byte[] list = voters.Ask(Requests.MemberList, new MemberListRequest());
        foreach (Member learner in MemberListResponse.Parser.ParseFrom(list).Members.Where(member => member.IsLearner))
        {
            voters.Ask(Requests.MemberRemove, new MemberRemoveRequest { ID = learner.ID });
        }
    }

    private static Figure[] InRounds(Func<Figure[]> measure) =>
        Figure.Medians(Enumerable.Range(0, Rounds).SelectMany(_ => measure()));

    private static void ThrowOnErrors(Sample sample)
    {
        if (sample.Errors > 0)
        {
            throw new IOException($"{sample.Errors} calls have failed");
        }
    }

    private sealed record Replica(Process Process, string Address, TcpLink? Link);
}
