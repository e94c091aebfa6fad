using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.WebConsole;

/// <summary>Gives the console's pages what "etcdctl member status", "member add" and "member replace" do.</summary>
internal static class MemberRoutes
{
    public static async Task<JsonObject> ListAsync(ConsoleCall call)
    {
        ClusterObservation look = await EndpointClusterCheck.LookAsync(call.Client.Connection, call.Cancellation);
        var statusMethod = JsonTranscodedGrpcMethod.Find("/v3/maintenance/status", isReadOnly: true);
        return HealthVerdictJson.Of(look.Verdict, member => new JsonObject
        {
            ["id"] = $"{member.Id:x}",
            ["decimal"] = $"{member.Id}",
            ["name"] = member.Name,
            ["peerUrls"] = HealthVerdictJson.Texts(member.PeerUrls),
            ["clientUrls"] = HealthVerdictJson.Texts(member.ClientUrls),
            ["isLearner"] = member.IsLearner,
            ["isReplica"] = member.IsReplica,
            ["isLeader"] = member.IsLeader,
            ["zone"] = member.Zone,
            ["priority"] = member.Report.LeaderPriority,
            ["isUp"] = member.IsUp,
            ["condition"] = member.Condition.ToString().ToLowerInvariant(),
            ["quorateVersion"] = member.QuorateVersion,
            ["quotaUsed"] = member.Report.DatabaseBytes,
            ["lag"] = member.Lag ?? 0,
            ["obstacle"] = FindRemovalObstacle(look.Verdict, member),
            ["status"] = look.Statuses.TryGetValue(member.Id, out StatusResponse? status)
                ? JsonNode.Parse(statusMethod.ToJson(status.ToByteArray()).Span) : null,
        });
    }

    /// <summary>Returns the command line with which a new member adds itself.</summary>
    public static async Task<JsonObject> PlanJoinAsync(ConsoleCall call)
    {
        MemberInfo[] members = Sort((await ReadMembersAsync(call)).Members);
        IEnumerable<string> urls = members.Where(member => !member.IsLearner)
            .SelectMany(member => call.Client.Connection.Endpoints.Resolver.JoinUrlsOf(member.ClientUrls, member.PeerUrls))
            .Distinct();
        MemberStartCommand newcomer = await ReadNewcomerAsync(call, members);
        return new JsonObject { ["command"] = HealthVerdictJson.Texts(newcomer.JoinCommand(urls)) };
    }

    /// <summary>Returns the command line of a member that was added, and waits to be started. It changes nothing.</summary>
    public static async Task<JsonObject> PlanStartAsync(ConsoleCall call)
    {
        MemberInfo[] members = Sort((await ReadMembersAsync(call)).Members);
        MemberStartCommand newcomer = await ReadNewcomerAsync(call, members);
        MemberInfo waiting = FindWaiting(members, newcomer)
            ?? throw new ArgumentException("This member was removed meanwhile.");
        return DescribeStart(newcomer, new MemberAddition(waiting, members));
    }

    /// <summary>Adds a member unless it waits to be started already, and returns a command that Go etcd accepts too.</summary>
    public static async Task<JsonObject> AddAsync(ConsoleCall call)
    {
        MemberInfo[] members = Sort((await ReadMembersAsync(call)).Members);
        MemberStartCommand newcomer = await ReadNewcomerAsync(call, members);
        if (newcomer.PeerUrl.Length == 0)
        {
            throw new ArgumentException("To add it now, the cluster needs its peer URL.");
        }

        if (FindWaiting(members, newcomer) is not { } waiting)
        {
            return DescribeStart(newcomer, await AddAsync(call, newcomer));
        }

        if (waiting.IsLearner != newcomer.IsLearner)
        {
            string role = waiting.IsLearner ? "learner" : "voter";
            throw new ArgumentException($"A {role} with this peer URL waits to be started. Start it, or remove it first.");
        }

        return DescribeStart(newcomer, new MemberAddition(waiting, members));
    }

    private static MemberInfo? FindWaiting(MemberInfo[] members, MemberStartCommand newcomer) =>
        Array.Find(members, member => member.PeerUrls.Contains(newcomer.PeerUrl));

    private static JsonObject DescribeStart(MemberStartCommand newcomer, MemberAddition addition) =>
        new() { ["command"] = HealthVerdictJson.Texts(newcomer.StartCommand(addition)) };

    private static async Task<MemberAddition> AddAsync(ConsoleCall call, MemberStartCommand newcomer)
    {
        var request = new MemberAddRequest { PeerURLs = { newcomer.PeerUrl }, IsLearner = newcomer.IsLearner };
        MemberAddResponse added = await call.Client.CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberAddAsync(request, options), isRead: false, call.Cancellation);
        return new MemberAddition(MemberInfo.Of(added.Member), Sort(added.Members));
    }

    public static async Task<JsonObject> ReplaceAsync(ConsoleCall call)
    {
        ulong id = call.MemberId();
        MemberListResponse list = await ReadMembersAsync(call);

        // Check the permission now. The members check it only at the first change, which may come after a long wait.
        if (!await call.Caller.IsRootAsync())
        {
            throw EtcdErrors.PermissionDenied;
        }

        var newcomer = MemberStartCommand.Of(call.Text("name"), call.Text("peerUrl"), call.Text("clientUrl"), Sort(list.Members));
        var replacement = new MemberReplacement($"{id:x}")
        {
            NewName = newcomer.Name,
            NewPeerUrls = newcomer.PeerUrl.Length > 0 ? [newcomer.PeerUrl] : [],
        };
        await call.Client.ReplaceMemberAsync(replacement, new Steps(call, newcomer), call.Cancellation);
        return [];
    }

    public static Task<MemberListResponse> ReadMembersAsync(ConsoleCall call) =>
        ClusterObserver.ListMembersAsync(call.Client.Connection, call.Cancellation);

    private static MemberInfo[] Sort(IEnumerable<Member> members) =>
        [.. members.Select(MemberInfo.Of).OrderBy(member => member.Name, StringComparer.Ordinal)];

    private static async Task<MemberStartCommand> ReadNewcomerAsync(ConsoleCall call, MemberInfo[] members)
    {
        var newcomer = MemberStartCommand.Of(call.Text("name"), call.Text("peerUrl"), call.Text("clientUrl"), members);
        MemberInfo? owner = Array.Find(members,
            member => member.Name == newcomer.Name || (member.IsStarted && member.PeerUrls.Contains(newcomer.PeerUrl)));
        string taken = owner?.Name == newcomer.Name ? "name" : "peer URL";
        return owner is null ? newcomer with { IsLearner = call.Flag("isLearner"), MaxLearners = await ReadLimitAsync(call) }
            : throw new ArgumentException($"The member {owner.Name} has this {taken}.");
    }

    /// <summary>Returns the --max-learners of the member that responds; 0 if it does not tell, as Go etcd does not.</summary>
    private static async Task<int> ReadLimitAsync(ConsoleCall call)
    {
        try
        {
            return (await call.Client.CallAsync((calls, options) => new Contacts.ContactsClient(calls)
                .ContactListAsync(new ContactListRequest(), options), isRead: true, call.Cancellation)).MaxLearners;
        }
        catch (EtcdException)
        {
            return 0;
        }
    }

    private static string? FindRemovalObstacle(ClusterVerdict verdict, MemberObservation member) => verdict.Voters switch
    {
        _ when member.IsLearner || verdict.QuorumMarginWithout(member) >= 0 => null,
        1 => "It is the last voter.",
        _ => $"The cluster would lose its quorum: too few of the {verdict.Voters - 1} other voters are known to be up.",
    };

    private sealed class Steps(ConsoleCall call, MemberStartCommand successor) : IProgress<MemberChangeProgress>
    {
        public void Report(MemberChangeProgress value) => Report(value, successor with { MaxLearners = value.MaxLearners });

        private void Report(MemberChangeProgress value, MemberStartCommand newcomer) => call.Report(new JsonObject
        {
            ["text"] = value.Text,
            ["command"] = value.JoinUrls.Count > 0 ? HealthVerdictJson.Texts(newcomer.JoinCommand(value.JoinUrls)) : null,
            ["goCommand"] = value.Addition is { } addition && newcomer.PeerUrl.Length > 0
                ? HealthVerdictJson.Texts(newcomer.StartCommand(addition)) : null,
        });
    }
}
