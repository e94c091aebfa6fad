using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>Asks the hosts of --join whether a member may start on its data, and with which version of etcd.</summary>
internal sealed class RestartCheck(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport,
    Founder founder, RivalClusterGuard guard)
{
    private readonly ClusterFinder _finder = new(network, transport);

    /// <summary>
    /// Throws if another cluster or a running copy of the member forbids its start. Returns the etcd version that it must behave
    /// like. The log is still unchanged, so a refused member can return to its cluster.
    /// </summary>
    public async Task<Version> RunAsync(StoredState stored, bool forces, CancellationToken cancellation)
    {
        founder.RefuseRequests(Founder.IsStarting);
        HostState[] others = await guard.CheckStartAsync(stored, forces, cancellation).ConfigureAwait(false);
        Version version = await PrepareRestartAsync(stored.Id, stored.Applied, others, cancellation).ConfigureAwait(false);
        if (stored.Applied.Members.GetValueOrDefault(stored.Id) is not { IsLearner: false })
        {
            // A learner may have much to copy, so probes and the service manager must not wait until it has caught up.
            await founder.AnswerProbesAsync(SpareLearnerData.IsSpare(options, stored.Id)).ConfigureAwait(false);
        }

        return version;
    }

    /// <summary>
    /// Checks that a member that has moved is not a copy of a running one, and returns the etcd version that the member
    /// must behave like. It runs when the data directory is open, and before the member sends any Raft message.
    /// </summary>
    private async Task<Version> PrepareRestartAsync(ulong id, ClusterView cluster, HostState[] others,
        CancellationToken cancellation)
    {
        // Until the member has caught up, its database has no cluster version, or an older one than the cluster had when the
        // member joined. So the version at joining is kept in a file of its own.
        Version? joined = options.Record.JoinedVersion;
        Version? stored = cluster.Version is { Minor: >= 4 } decided ? decided : null;

        // Both the version in the database and the one recorded at joining are missing if the data directory was lost while the
        // log in --wal-dir survived. Then ask a running member.
        if (cluster.Members.Count <= 1 && (stored ?? joined) is null && others is [var other, ..]
            && other.Members.FirstOrDefault(each => each.IsAtAnyOf(other.PeerUrls)) is { } voter
            && await _finder.AskVersionAsync(voter, cancellation).ConfigureAwait(false) is { Minor: >= 4 } told)
        {
            options.Record.RecordJoined(told, options.Random);
            joined = told;
        }

        ClusterMember? own = cluster.Members.GetValueOrDefault(id);
        if (own is not null && (!own.IsAtExactly(options.PeerUrls) || settings.PeerHost is { HasNewAddress: true }))
        {
            await CheckNoCloneAsync(own, cluster.ClusterId, cancellation).ConfigureAwait(false);
        }

        Version? learned = own is { HasPublished: true } ? stored ?? joined : joined ?? stored;
        return settings.FollowsClusterVersion && learned is not null && learned < options.CompatVersion ? learned
            : options.CompatVersion;
    }

    /// <summary>
    /// Throws if another running process answers with this member's id. A data directory that is started at a new address may be
    /// a copy, and two processes with the same id could vote twice in one term.
    /// </summary>
    private async Task CheckNoCloneAsync(ClusterMember own, ulong clusterId, CancellationToken cancellation)
    {
        // Ask the cluster where the original is, because it may have changed its client URLs since the copy was made. Skip only
        // those client URLs of this process that the data directory does not list. The listed ones may lead to the original,
        // because a cloned host can advertise the same URLs.
        (List<MemberListing> answers, _) = await _finder.AskAllAsync(settings.Urls, cancellation,
            endpoint => !endpoint.IsAmong(options.ClientUrls.Except(own.ClientUrls))).ConfigureAwait(false);
        IEnumerable<string> urls = answers.SelectMany(answer => answer.Members).Where(member => member.Id == own.Id)
            .SelectMany(member => member.ClientUrls).Union(own.ClientUrls).Except(settings.Urls);
        answers.AddRange((await _finder.AskAllAsync(urls, cancellation).ConfigureAwait(false)).Answers);
        if (answers.Exists(answer => answer.ClusterId == clusterId && answer.MemberId == own.Id))
        {
            throw new BootstrapException($"{options.DataDirectory} is a copy of the data of {own.Label}, which is running")
            {
                Advice = "move the copy away, and start this member with an empty data directory and a --name of its own",
            };
        }
    }
}
