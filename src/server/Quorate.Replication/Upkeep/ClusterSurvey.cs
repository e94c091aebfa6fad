using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Asks the peers about themselves at intervals while something is missing. Without a leader, it logs which members are at
/// fault and what to do. With one, it learns the cluster's history, if the log has not brought that.
/// </summary>
internal sealed class ClusterSurvey(Member member, LocalHistory history, MemberLog log)
{
    private const string Renumbering = "after a change of one address, run `etcdctl member update`; after a change of all, see "
        + "\"Change addresses\" in docs/operating.md";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    private readonly MemberOptions _options = member.Options;

    public async Task RunAsync()
    {
        try
        {
            if (member.IsRestart && member.Cluster.Members.Count > 1 && DescribeMove() is { } move)
            {
                log.Warn("this member advertises other peer URLs than its cluster has stored", log.Local, ("error", move),
                    ("remedy", $"if it has moved, run `etcdctl member update {member.Id:x} "
                        + $"--peer-urls={string.Join(',', _options.PeerUrls)}`"));
            }

            // An ordinary election takes up to two election timeouts. It needs no explanation.
            bool hadLeader = true;
            while (true)
            {
                bool hasLeader = member.LeaderId != 0;
                bool hasAsked = hasLeader ? await LearnHistoryAsync().ConfigureAwait(false)
                    : !hadLeader && await ExplainAsync().ConfigureAwait(false);
                hadLeader = hasLeader;
                await _options.Time.PauseAsync(hasAsked ? s_interval : 2 * _options.ElectionTimeout, member.Ending)
                    .ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The member is stopping.
        }
    }

    /// <summary>Returns false if there was no need to ask.</summary>
    private async Task<bool> LearnHistoryAsync()
    {
        if (history.IsComplete || !member.IsReady)
        {
            return false;
        }

        ClusterMember[] others = [.. member.Cluster.Sorted.Where(each => each.Id != member.Id)];
        RemoteCluster?[] answers = await Task.WhenAll(others.Select(AskAsync)).ConfigureAwait(false);
        RemoteCluster? leader = others.Zip(answers).FirstOrDefault(each => each.First.Id == member.LeaderId).Second;
        History? found = leader?.ClusterId == member.ClusterId ? leader.History : null;

        // A member that is down, or runs another program, may have a history in its directory.
        History[] known = [.. answers.Select(answer => answer?.History).Append(history.Current).OfType<History>()];
        History common = known.MaxBy(each => each.IsComplete) ?? History.Inherited(member.ClusterId);
        if (answers.All(answer => answer is { StandingOfAsker: not null } && answer.IsOf(member.ClusterId, common)))
        {
            found = common;
        }

        if (found is not null)
        {
            member.Applier.Call(() => history.Learn(found));
        }

        return true;
    }

    /// <summary>
    /// Logs why there is no leader. The member keeps waiting in any case: an operator may be replacing its peers one by one, at
    /// the same addresses, by members of its own cluster. Returns false if there was nothing to say.
    /// </summary>
    private async Task<bool> ExplainAsync()
    {
        ClusterMember[] voters = [.. member.Cluster.Sorted.Where(each => !each.IsLearner)];
        ClusterMember[] others = [.. voters.Where(each => each.Id != member.Id)];
        RemoteCluster?[] answers = await Task.WhenAll(others.Select(AskAsync)).ConfigureAwait(false);
        (ClusterMember Peer, RemoteCluster? Answer)[] missing =
            [.. others.Zip(answers).Where(each => each.Second?.IsOf(member.ClusterId, history.Current) != true)];
        if (member.LeaderId != 0 || missing.Length == 0 || voters.Length - missing.Length > voters.Length / 2)
        {
            return false;
        }

        if (missing.Length == others.Length && missing.FirstOrDefault(each => each.Answer is not null) is (var peer, { } foreign))
        {
            log.Error("this member is of another cluster than its peers; waiting for members of its own", log.Local, log.Cluster,
                ("error", DescribeForeign(peer.PeerUrls[0], foreign)));
            return true;
        }

        string faults = string.Join("; ", missing.Select(each => DescribeMissing(each.Peer, each.Answer)));
        log.Warn("the cluster has no leader, because this member reaches no majority of the voters", log.Local, log.Cluster,
            ("error", faults), ("remedy", Remedy(others)));
        return true;
    }

    private Task<RemoteCluster?> AskAsync(ClusterMember peer) =>
        member.Transport.GetClusterAsync(peer.PeerUrls, s_timeout, member.Ending);

    private string DescribeForeign(string url, RemoteCluster foreign)
    {
        if (foreign.ClusterId == member.ClusterId)
        {
            return $"history mismatch: {url} has the history {foreign.History}, this member {history.Current}; {History.Advice}";
        }

        string remedy = member.IsRestart
            ? "start it with the data directory that belongs to these members, or remove this one and add the member anew"
            : "to join them, register this member there by 'etcdctl member add', and start it with an empty data directory, with "
                + "the --initial-cluster that this prints and --initial-cluster-state=existing";
        return $"cluster ID mismatch: {url} is of cluster {foreign.ClusterId:x}, this member of {member.ClusterId:x}; {remedy}";
    }

    private string DescribeMissing(ClusterMember peer, RemoteCluster? answer)
    {
        if (answer is not null)
        {
            return $"{peer.Label}: another cluster answers there";
        }

        string state = peer.HasPublished ? "does not answer" : "has never started";
        return member.Transport.LastFailureOf(peer.PeerUrls) is { } failure
            ? $"{peer.Label} {state} ({failure})"
            : $"{peer.Label} {state}";
    }

    private string Remedy(ClusterMember[] others)
    {
        if (DescribeMove() is { } move)
        {
            return $"{move}: {Renumbering}";
        }

        if (others is [{ IsStarted: false }])
        {
            return "start that member at this URL. If the URL is wrong, stop this member and start it once with "
                + "--force-new-cluster: that takes the other one out again, and loses nothing";
        }

        return others.Any(other => other.HasPublished)
            ? "start these members, and check the network between them. If they are gone for good, see `etcdutl recover --help`"
            : "start these members, and check their URLs in --initial-cluster and the network between them";
    }

    private string? DescribeMove() =>
        member.Cluster.Members.TryGetValue(member.Id, out ClusterMember? own) && !own.PeerUrls.Intersect(_options.PeerUrls).Any()
            ? $"the cluster knows this member at {string.Join(',', own.PeerUrls)}, but --initial-advertise-peer-urls is "
                + string.Join(',', _options.PeerUrls)
            : null;
}
