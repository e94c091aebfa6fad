using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Starts and administers clusters that mix Quorate and Go etcd members.</summary>
internal static partial class MixedClusters
{
    /// <summary>The flags for a member of a cluster of the given etcd version. Quorate also gets --compat-version.</summary>
    public static string[] FlagsFor(string version, string program, params string[] flags) =>
        program == Programs.Etcd ? [.. flags, $"--compat-version={version}"] : flags;

    /// <summary>Starts a cluster of Quorate and Go etcd members, and waits until it is healthy.</summary>
    public static async Task<TestCluster> StartAsync(string version, IReadOnlyList<Host> hosts, string[] programs,
        params string[] flags)
    {
        TestCluster cluster = Create(version, hosts, programs, flags);
        await StartAsync(cluster);
        return cluster;
    }

    /// <summary>Creates a cluster of Quorate and Go etcd members without starting them.</summary>
    public static TestCluster Create(string version, IReadOnlyList<Host> hosts, string[] programs, params string[] flags)
    {
        var cluster = new TestCluster();
        for (int index = 0; index < programs.Length; index++)
        {
            var member = new ClusterMember($"m{index + 1}", hosts[index], programs[index]);
            member.ExtraArguments.AddRange(FlagsFor(version, programs[index], flags));
            cluster.Members.Add(member);
        }

        return cluster;
    }

    public static async Task StartAsync(TestCluster cluster)
    {
        foreach (ClusterMember member in cluster.Members)
        {
            member.Start(cluster.InitialCluster);
        }

        await cluster.HealthyAsync();
    }

    /// <summary>Runs "member add", starts the new member, and waits until it is listed as started. Returns its ID.</summary>
    public static async Task<string> AddAsync(TestCluster cluster, Ctl ctl, ClusterMember newcomer, bool learner = false)
    {
        string[] words = ["member", "add", newcomer.Name, $"--peer-urls={newcomer.Host.PeerUrl}"];
        string added = await ctl.UntilAsync(_ => true, learner ? [.. words, "--learner"] : words);
        cluster.Members.Add(newcomer);
        newcomer.Start(InitialCluster().Match(added).Groups[1].Value, "existing");
        await ctl.UntilAsync(output => !output.Contains("unstarted", StringComparison.Ordinal), "member", "list");
        return AddedId().Match(added).Groups[1].Value;
    }

    public static async Task<string> IdAsync(Ctl ctl, ClusterMember member)
    {
        string list = await ctl.RunAsync("member", "list");
        return list.Split('\n').Single(line => line.Contains(member.Host.PeerUrl, StringComparison.Ordinal)).Split(',')[0];
    }

    public static async Task MoveLeaderAsync(TestCluster cluster, ClusterMember target)
    {
        using var connection = new Connection(target);
        string lastError = "";
        await Eventually.HoldsAsync(async () =>
            {
                try
                {
                    StatusResponse status =
                        await connection.Maintenance.StatusAsync(new StatusRequest(), deadline: Connection.Within(5));
                    if (status.Leader == status.Header.MemberId)
                    {
                        return true;
                    }

                    ClusterMember leader = await cluster.LeaderAsync();
                    using var toLeader = new Connection(leader);
                    await toLeader.Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = status.Header.MemberId },
                        deadline: Connection.Within(10));
                }
                catch (Grpc.Core.RpcException error)
                {
                    lastError = error.Status.ToString();
                }

                return false;
            },
            () => $"leadership does not move to {target.Name}: {lastError}");
    }

    [GeneratedRegex("^Member +([0-9a-f]+) added")]
    private static partial Regex AddedId();

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"([^\"]*)\"")]
    private static partial Regex InitialCluster();
}
