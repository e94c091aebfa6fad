using Grpc.Core;
using Quorate.Protocol;
using Quorate.Storage.Files;
using Quorate.Tests.Aging;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>A cluster of processes on loopback addresses.</summary>
public sealed class TestCluster : IAsyncDisposable
{
    public List<ClusterMember> Members { get; } = [];

    /// <summary>Starts a cluster with one member for each given server executable.</summary>
    public static Task<TestCluster> StartAsync(string[] programs, params string[] arguments) =>
        StartAsync(Host.Loopbacks(programs.Length), programs, arguments);

    public static Task<TestCluster> StartAsync(IReadOnlyList<Host> hosts, string[] programs, params string[] arguments) =>
        StartAsync(hosts, programs, member => member.ExtraArguments.AddRange(arguments));

    public static Task<TestCluster> StartAsync(IReadOnlyList<Host> hosts, string[] programs, Action<ClusterMember> prepare) =>
        StartAsync(hosts, programs, prepare, past: null);

    /// <param name="past">Null for a new cluster.</param>
    internal static async Task<TestCluster> StartAsync(IReadOnlyList<Host> hosts, string[] programs,
        Action<ClusterMember> prepare, Past? past)
    {
        var cluster = new TestCluster();
        for (int index = 0; index < programs.Length; index++)
        {
            var member = new ClusterMember($"m{index + 1}", hosts[index], programs[index]);
            prepare(member);
            cluster.Members.Add(member);
        }

        try
        {
            cluster.Age(past, []);
            cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
            await cluster.HealthyAsync();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public string InitialCluster => string.Join(',', Members.Select(member => member.PeerEntry));

    /// <summary>Gives members that have never run the data of a cluster with a past and these keys, unless it is null.</summary>
    internal void Age(Past? past, IReadOnlyList<string> keys)
    {
        if (past is null)
        {
            return;
        }

        Replication.Membership.ClusterMember[] listed = [.. Members.Select(member =>
            AgedDirectory.MemberOf(member.Name, member.Host.PeerUrl, member.Host.ClientUrl, ClusterMember.Token))];
        for (int index = 0; index < listed.Length; index++)
        {
            new AgedDirectory(past, listed, keys).Write(LocalFileSystem.Instance, Members[index].DataDirectory, listed[index]);
        }
    }

    /// <summary>Waits until every member answers a linearizable read.</summary>
    public async Task HealthyAsync()
    {
        foreach (ClusterMember member in Members)
        {
            using var connection = new Connection(member);
            string refusal = "";
            await Eventually.HoldsAsync(async () =>
                {
                    try
                    {
                        await connection.Kv.RangeAsync(new RangeRequest
                        {
                            Key =
                            Google.Protobuf.ByteString.CopyFromUtf8("health")
                        },
                            deadline: Connection.Within(5));
                        return true;
                    }
                    catch (RpcException error)
                    {
                        refusal = error.Status.ToString();
                        return false;
                    }
                },
                () => $"{member.Name} is not healthy, {refusal}: {member.Program!.Output}");
        }
    }

    /// <summary>Waits until every member is healthy and votes. One with --join serves clients before that.</summary>
    public async Task VotingAsync()
    {
        await HealthyAsync();
        foreach (ClusterMember member in Members)
        {
            using var connection = new Connection(member);
            await Eventually.HoldsAsync(async () => !(await connection.Maintenance.StatusAsync(new StatusRequest())).IsLearner,
                () => $"{member.Name} is not promoted: {member.Program!.Output}");
        }
    }

    /// <summary>Waits until the cluster has a version. Before that, a joining member cannot tell whether it fits.</summary>
    public async Task VersionDecidedAsync()
    {
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () => !(await http.GetStringAsync($"{Members[0].Host.ClientUrl}/version"))
            .Contains("not_decided", StringComparison.Ordinal), () => "the cluster version is not decided");
    }

    /// <summary>Waits until HashKV returns the same hash, revision and compacted revision on every member.</summary>
    public async Task AssertEqualHashesAsync()
    {
        Connection[] connections = [.. Members.Select(member => new Connection(member))];
        string observed = "";
        await Eventually.HoldsAsync(async () =>
            {
                try
                {
                    var hashes = new List<(uint Hash, long Compacted, long Revision)>();
                    foreach (Connection connection in connections)
                    {
                        HashKVResponse response = await connection.Maintenance.HashKVAsync(new HashKVRequest(),
                            deadline: Connection.Within(5));
                        hashes.Add((response.Hash, response.CompactRevision, response.Header.Revision));
                    }

                    observed = string.Join(", ", hashes);
                    return hashes.Distinct().Count() == 1;
                }
                catch (RpcException error)
                {
                    observed = error.Status.ToString();
                    return false;
                }
            },
            () => $"hashes differ: {observed}");
        foreach (Connection connection in connections)
        {
            connection.Dispose();
        }
    }

    /// <summary>Returns the member that reports itself as the leader.</summary>
    public async Task<ClusterMember> LeaderAsync()
    {
        ClusterMember? leader = null;
        await Eventually.HoldsAsync(async () =>
            {
                foreach (ClusterMember member in Members.Where(member => member.Program is { HasExited: false }))
                {
                    using var connection = new Connection(member);
                    try
                    {
                        StatusResponse status = await connection.Maintenance.StatusAsync(new StatusRequest(),
                            deadline: Connection.Within(2));
                        if (status.Leader != 0 && status.Leader == status.Header.MemberId)
                        {
                            leader = member;
                            return true;
                        }
                    }
                    catch (RpcException)
                    {
                        // The member is starting or stopping, so it does not count as the leader.
                    }
                }

                return false;
            },
            () => "no member leads");
        return leader!;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ClusterMember member in Members)
        {
            await member.DisposeAsync();
        }
    }
}
