using System.Diagnostics;
using System.Net.Sockets;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>How long members with --join take from the start of their processes until they vote and answer reads.</summary>
internal sealed class JoinRows(ServerUnderTest server) : IDisposable
{
    private const int Rounds = 5;

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(2);

    private readonly List<Process> _processes = [];

    public static IReadOnlyList<Row> All { get; } =
    [
        RowOf("join", members: 3, rows => rows.Join(count: 1)),
        RowOf("join-four", members: 1, rows => rows.Join(count: 4)),
        RowOf("rejoin", members: 2, rows => rows.Rejoin()),
    ];

    public void Dispose()
    {
        foreach (Process process in _processes)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }

        _processes.Clear();
    }

    /// <param name="members">The size of the cluster before anyone joins. Each round has a new cluster.</param>
    private static Row RowOf(string name, int members, Func<JoinRows, TimeSpan> measure) => new(name, Group.Own, (server, _) =>
    {
        double[] times = [.. Enumerable.Range(0, Rounds).Select(_ => MeasureOnce(server, measure).TotalMilliseconds).Order()];
        return [new("ms", times[Rounds / 2]), new("slowest ms", times[^1])];
    })
    {
        Members = members,
        IsOnlyOurs = true,
    };

    private static TimeSpan MeasureOnce(ServerUnderTest server, Func<JoinRows, TimeSpan> measure)
    {
        server.Reset();
        Rows.Fill(server);
        using var rows = new JoinRows(server);
        return measure(rows);
    }

    /// <summary>Whether a member serves a linearizable read and is no longer a learner.</summary>
    private static bool Votes(string address)
    {
        try
        {
            return ServerUnderTest.Ask(address, Requests.MemberList, new MemberListRequest { Linearizable = true }) is { } list
                && MemberListResponse.Parser.ParseFrom(list) is var response
                && response.Members.Any(member => member.ID == response.Header.MemberId && !member.IsLearner);
        }
        catch (Exception error) when (error is SocketException or IOException)
        {
            return false;
        }
    }

    private TimeSpan Join(int count)
    {
        var watch = Stopwatch.StartNew();
        int[] indexes = [.. Enumerable.Range(server.Addresses.Count, count)];
        string urls = string.Join(',', server.Addresses.Select(address => Tls.Url(address, 2379)));
        _processes.AddRange(indexes.Select(index => server.StartMember(AddressOf(index), index, "--join", urls)));
        foreach (string address in indexes.Select(AddressOf))
        {
            for (; !Votes(address); Thread.Sleep(10))
            {
                if (_processes.Exists(process => process.HasExited) || watch.Elapsed > s_limit)
                {
                    throw new IOException($"the member at {address} does not become a voter");
                }
            }
        }

        return watch.Elapsed;
    }

    /// <summary>The third member of a cluster is killed, loses its data directory, and starts with the same flags.</summary>
    private TimeSpan Rejoin()
    {
        Join(count: 1);
        Dispose();
        Directory.Delete(server.DirectoryOf(server.Addresses.Count), recursive: true);
        return Join(count: 1);
    }

    private string AddressOf(int index) => $"{server.Addresses[0]}{index}";
}
