using Grpc.Core;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Diagnosis;

/// <summary>
/// Determines why a cluster has no quorum, after a call has failed. It uses only calls that a member answers without a leader.
/// </summary>
/// <param name="options">The endpoints of the failed command. It has no user, because a login needs a leader.</param>
internal sealed class QuorumCheck(EtcdClientOptions options)
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(1);

    private static readonly string[] s_symptoms = ["context deadline exceeded", "etcdserver: request timed out", "no leader"];

    /// <summary>Whether a call can fail with this text for want of a quorum.</summary>
    public static bool IsSymptom(string error) => s_symptoms.Any(symptom => error.Contains(symptom, StringComparison.Ordinal));

    /// <summary>Returns the cause and the way back; null if no member answers, or the cluster seems to have a quorum.</summary>
    public async Task<string?> ExplainAsync()
    {
        Task<bool[]> leaderless = Task.WhenAll(options.Endpoints.Select(LacksLeaderAsync));
        if (await FirstAsync(options.Endpoints.Select(InspectAsync)).ConfigureAwait(false) is not (var status, var members))
        {
            // With authentication, the list of members needs a login, and that needs a leader.
            return (await leaderless.ConfigureAwait(false)).Contains(true)
                ? "The cluster has no leader. The log of the member names the voters that are missing, and the way back."
                : null;
        }

        Member[] voters = [.. members.Where(member => !member.IsLearner)];
        int quorum = (voters.Length / 2) + 1;

        // A leader keeps its role for a moment after it has lost its majority.
        if (status.Leader != 0 && voters.Count(HasStarted) >= quorum)
        {
            return null;
        }

        bool[] answers = await Task.WhenAll(voters.Select(async voter =>
            voter.ID == status.Header.MemberId || await AnswersAsync(voter).ConfigureAwait(false))).ConfigureAwait(false);
        Member[] present = [.. voters.Where((_, index) => answers[index])], absent = [.. voters.Except(present)];
        if (present.Length >= quorum)
        {
            return $"Member {status.Header.MemberId:x} has no leader, although {present.Length} of {voters.Length} voters "
                + "answer. If that lasts, check that they reach each other at their peer URLs: "
                + string.Join(", ", voters.SelectMany(voter => voter.PeerURLs));
        }

        return string.Join('\n',
        [
            $"The cluster has no quorum, as seen from here: it needs {quorum} of its {voters.Length} voters.",
            .. absent.Select(Describe),
            WayBack(present, absent),
        ]);
    }

    private static bool HasStarted(Member member) => member.ClientURLs.Count > 0;

    private static string Describe(Member voter) => HasStarted(voter)
        ? $"Member {voter.ID:x} ({voter.Name}) does not answer at {string.Join(',', voter.ClientURLs)}: start it, or repair its "
            + $"network. Its peer URL is {string.Join(',', voter.PeerURLs)}."
        : $"Member {voter.ID:x} has never started: start it with the peer URL {string.Join(',', voter.PeerURLs)}.";

    /// <summary>With two voters, each has every acknowledged write. With more, the directories have to be compared.</summary>
    private static string WayBack(Member[] present, Member[] absent) => (present, absent) is ([Member last], [_])
        ? $"If that URL is wrong or that member is gone for good, restart {last.Name} once with --force-new-cluster: it then is "
            + "the only member, and keeps its data."
        : "If they are gone for good, stop the other members, and run `etcdutl recover` on their data directories.";

    private async Task<(StatusResponse Status, IList<Member> Members)?> InspectAsync(string endpoint)
    {
        Task<StatusResponse?> status = StatusAsync(endpoint);
        MemberListResponse? list = await TryAsync(endpoint, (calls, call) =>
            new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(), call)).ConfigureAwait(false);
        return await status.ConfigureAwait(false) is { } told && list is not null ? (told, list.Members) : null;
    }

    /// <summary>A URL such as localhost:2379 can lead to another member, so the id in the answer counts.</summary>
    private async Task<bool> AnswersAsync(Member voter) =>
        (await Task.WhenAll(voter.ClientURLs.Select(StatusAsync)).ConfigureAwait(false))
        .Any(status => status?.Header.MemberId == voter.ID);

    private Task<StatusResponse?> StatusAsync(string endpoint) => TryAsync(endpoint, (calls, call) =>
        new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), call));

    /// <summary>A member checks the header "hasleader" before the permissions.</summary>
    private async Task<bool> LacksLeaderAsync(string endpoint)
    {
        var headers = new Grpc.Core.Metadata { { "hasleader", "true" } };
        (_, string? error) = await CallAsync(endpoint, (calls, call) =>
            new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), call.WithHeaders(headers)))
            .ConfigureAwait(false);
        return EtcdErrors.KindOf(error) == EtcdErrorKind.NoLeader;
    }

    private async Task<T?> TryAsync<T>(string endpoint, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call)
        where T : class => (await CallAsync(endpoint, call).ConfigureAwait(false)).Answer;

    private async Task<(T? Answer, string? Error)> CallAsync<T>(string endpoint,
        Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call)
        where T : class
    {
        try
        {
            // One attempt is enough, and the client repeats only reads.
            await using var client = new EtcdClient(options with { Endpoints = [endpoint] });
            return (await client.CallAsync(call, isRead: false, CancellationToken.None, s_limit).ConfigureAwait(false), null);
        }
        catch (Exception error) when (error is EtcdException or ArgumentException or FormatException)
        {
            return (null, error.Message);
        }
    }

    /// <summary>Returns the first answer, without waiting for endpoints that give none.</summary>
    private static async Task<T?> FirstAsync<T>(IEnumerable<Task<T?>> tasks)
        where T : struct
    {
        await foreach (Task<T?> task in Task.WhenEach(tasks).ConfigureAwait(false))
        {
            if (await task.ConfigureAwait(false) is { } answer)
            {
                return answer;
            }
        }

        return null;
    }
}
