using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using Answers = System.Collections.Generic.List<(string Method, System.Threading.Tasks.Task<string> Answer)>;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>Compares every method's status code with Go etcd's, because clients decide by it whether to retry.</summary>
[Interop]
public sealed class StatusCodeTests
{
    private static readonly Grpc.Core.Metadata s_requiresLeader = new() { { "hasleader", "true" } };

    /// <summary>All states run at once, because some of their calls take a whole request timeout.</summary>
    [Fact]
    public async Task Status_codes_equal_those_of_Go_etcd_in_each_state_of_a_member()
    {
        string[] differences = await Task.WhenAll(CompareAsync("no leader", LoseLeaderAsync), CompareAsync("learner", LearnAsync),
            CompareAsync("stopping", StopAsync), CompareAsync("NOSPACE", FillAsync));
        Assert.True(string.Concat(differences) == "", string.Concat(differences));
    }

    private static async Task<string> CompareAsync(string state, Func<TestCluster, Task<Answers>> run)
    {
        Answers[] sides =
            await Task.WhenAll(RunAsync(Programs.Etcd, GoEtcd.Newest.CompatFlag), RunAsync(GoEtcd.Newest.Etcd));
        string differences = "";
        foreach (((string method, Task<string> ours), (_, Task<string> theirs)) in sides[0].Zip(sides[1]))
        {
            if ((await ours).Split(' ')[0] != ExpectedCode(state, method.Split('/')[^1], await theirs))
            {
                differences += $"\n{state}: {method}: ours {await ours}, Go's {await theirs}";
            }
        }

        return differences;

        async Task<Answers> RunAsync(string program, params string[] flags)
        {
            await using TestCluster cluster = await TestCluster.StartAsync([program],
                [.. flags, "--unsafe-no-fsync", "--bcrypt-cost=4", "--heartbeat-interval=20", "--election-timeout=200"]);
            await cluster.VersionDecidedAsync();
            using var calls = new Connection(cluster.Members[0]);
            await calls.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = RightsTable.Lease, TTL = 600 });
            await calls.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("kk/1000") });
            return await run(cluster);
        }
    }

    /// <summary>Returns Go's code, except for the differences that the compatibility page lists.</summary>
    private static string ExpectedCode(string state, string method, string answerOfGo) => (state, method, answerOfGo) switch
    {
        // These are linearizable reads here, not proposals, and so fail as a Range does.
        ("no leader", "UserGet" or "UserList" or "RoleGet" or "RoleList", _) => "14",

        // Where etcd reports a temporary failure as UNKNOWN or not at all, Quorate gives the code that invites a retry.
        (_, _, "2 etcdserver: request timed out") => "14",
        (_, _, "2 context deadline exceeded") => "4",
        ("no leader", "Observe", "ok") or ("no leader", "Watch", "1 Stream has ended.") => "14",

        // etcd closes the connection without a status. Go's client calls that UNAVAILABLE, and that of .NET calls it INTERNAL.
        ("stopping", _, _) when answerOfGo.StartsWith("13 Error ", StringComparison.Ordinal) => "14",

        // etcd grants a lease if the request names none, even to resign.
        ("NOSPACE", "Resign", _) => "ok",
        _ => answerOfGo.Split(' ')[0],
    };

    private static async Task<Answers> LoseLeaderAsync(TestCluster cluster)
    {
        using var side = new RightsSide(cluster.Members[0]);
        using var calls = new Connection(cluster.Members[0]);
        Answers streams = await OpenStreamsAsync(side, s_requiresLeader);
        await calls.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { Host.Loopback().PeerUrl } });
        await Eventually.HoldsAsync(async () => (await calls.Maintenance.StatusAsync(new())).Leader == 0, () => "it still leads");
        return await FinishAsync([.. streams, .. CallAll(side, s_requiresLeader), .. CallAll(side, [])]);
    }

    /// <summary>Go's learner refuses clients. Quorate's must answer as the voter beside Go's learner does.</summary>
    private static async Task<Answers> LearnAsync(TestCluster cluster)
    {
        using var calls = new Connection(cluster.Members[0]);
        var learner = new ClusterMember("learner", Host.Loopback(), cluster.Members[0].Executable);
        learner.ExtraArguments.AddRange(cluster.Members[0].ExtraArguments);
        learner.ExtraArguments.Add("--election-timeout=10000"); // On a busy machine, it would give up its leader.
        cluster.Members.Add(learner);
        await calls.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { learner.Host.PeerUrl }, IsLearner = true });
        learner.Start(cluster.InitialCluster, "existing");
        await learner.Program!.PrintedAsync("serving client traffic");
        using var side = new RightsSide(learner);
        if (learner.Executable == Programs.Etcd)
        {
            return await CallInTurnAsync(side);
        }

        foreach ((string method, Task<string> answer) in await FinishAsync([.. CallAll(side, [])]))
        {
            bool isRefused = (await answer).EndsWith("rpc not supported for learner", StringComparison.Ordinal);
            Assert.True(isRefused != (method.Split('/')[^1] is "Status" or "Snapshot") || method.EndsWith("/RangeStream",
                StringComparison.Ordinal), $"Go's learner answers {method} with {await answer}");
        }

        using var voter = new RightsSide(cluster.Members[0]);
        return await CallInTurnAsync(voter);
    }

    /// <summary>A stopping member accepts no connection, so only calls that were open before can tell a difference.</summary>
    private static async Task<Answers> StopAsync(TestCluster cluster)
    {
        // Quorate must send a status. The calls to Go etcd end only with their connection.
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = NeverEndingStream.ConnectAsync };
        using var side = new RightsSide(cluster.Members[0], cluster.Members[0].Executable == Programs.Etcd ? handler : null);
        using var calls = new Connection(cluster.Members[0]);
        ByteString name = ByteString.CopyFromUtf8("kk");
        Answers open =
        [
            .. await OpenStreamsAsync(side, []),
            ("Lock", side.CallAsync([], "v3lockpb.Lock/Lock", new LockRequest { Name = name })),
            ("Campaign", side.CallAsync([], "v3electionpb.Election/Campaign", new CampaignRequest { Name = name })),
        ];
        var queue = new RangeRequest { Key = name, RangeEnd = ByteString.CopyFromUtf8("kl") };
        await Eventually.HoldsAsync(async () => (await calls.Kv.RangeAsync(queue)).Count == 3, () => "they do not wait");
        await cluster.Members[0].Program!.StopAsync();
        return await FinishAsync(open);
    }

    private static async Task<Answers> FillAsync(TestCluster cluster)
    {
        using var side = new RightsSide(cluster.Members[0]);
        using var calls = new Connection(cluster.Members[0]);

        // A member of Quorate would clear an alarm with its own ID, because it has space.
        await calls.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace, MemberID = 77 });
        return await CallInTurnAsync(side);
    }

    /// <summary>Calls that have effects must reach both sides in the same order.</summary>
    private static async Task<Answers> CallInTurnAsync(RightsSide side)
    {
        Answers answers = [];
        foreach ((string, Task<string>) call in CallAll(side, []))
        {
            answers.AddRange(await FinishAsync([call]));
        }

        return answers;
    }

    private static IEnumerable<(string, Task<string>)> CallAll(RightsSide side, Grpc.Core.Metadata headers) =>
        RightsTable.Rows.Append(RightsTable.Last).Where(row => RightsTable.IsOfEtcd(row.Method)).Select(row =>
            (row.Method + (headers.Count > 0 ? " with hasleader" : ""), side.CallAsync(headers, row.Method, row.Request)));

    private static async Task<Answers> OpenStreamsAsync(RightsSide side, Grpc.Core.Metadata headers)
    {
        Answers streams = [];
        foreach ((string method, IMessage request, _) in
            RightsTable.Rows.Where(row => RpcMethod.All[$"/{row.Method}"].IsLongLivedStream))
        {
            var opened = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            streams.Add(($"open {method}", side.CallAsync(headers, method, request, () => opened.TrySetResult())));
            await Task.WhenAny(opened.Task, streams[^1].Answer);
        }

        return streams;
    }

    private static async Task<Answers> FinishAsync(Answers calls)
    {
        await Task.WhenAll(calls.Select(call => call.Answer));
        return calls;
    }
}
