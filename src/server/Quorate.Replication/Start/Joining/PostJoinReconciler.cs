using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Makes the cluster's record of a running member match the member's flags. It first updates the peer URLs if they have changed,
/// and then has a learner promoted to a voter.
/// </summary>
/// <param name="admitted">
/// Completes when the checks after a cold start (see <see cref="RivalClusterGuard.AdmitAsync"/>) have allowed the member to keep
/// running, or have ended it.
/// </param>
internal sealed class PostJoinReconciler(JoinSettings settings, Member member, IJoinNetwork network, IPeerTransport transport,
    Task admitted)
{
    private readonly MemberOptions _options = member.Options;
    private readonly MemberLogger _log = new(member.Options.Log) { LocalId = member.Id.ToString("x") };
    private readonly ClusterFinder _finder = new(network, transport);
    private readonly SpareOfferSender? _candidacy =
        settings.Voters > 0 ? new(settings, member.Options, network, transport) : null;

    /// <summary>
    /// Completes when the record matches the flags, or when the member ends. Later differences are not corrected, because an
    /// operator may change a member's peer URLs in the cluster before moving the member there.
    /// </summary>
    public Task RunAsync() => _options.Supervisor.RunAsync("join-completion",
        () => new JoinRetryLoop(_options, _log) { Stuck = Report }.RunAsync(StepAsync, member.Ending), member.Ending);

    private void Report(JoinWaitException? wait) => member.Findings.Report("join-completion", wait is null ? []
        : [new Concern(ConcernKind.JoinWaits, member.Id, $"{_options.Name} is {wait.Message}: {wait.Explanation}")]);

    private async Task<bool> StepAsync()
    {
        bool isReady = member.IsReady;
        if (isReady)
        {
            await admitted.ConfigureAwait(false);
        }

        if (member.Failure is not null)
        {
            await member.Stopped.ConfigureAwait(false);
            return true;
        }

        // This member's copy of the membership may be outdated until the member is ready, so wait for that. But do not wait if it
        // has moved away from the peer URLs that its peers know, because it may be unable to catch up until they are updated.
        ClusterMember? own = member.Cluster.Members.GetValueOrDefault(member.Id);
        if (!isReady && own is not null && (member.Cluster.Members.Count == 1 || !HasMoved(own)))
        {
            throw CatchingUp();
        }

        if (own is not null && !HasMoved(own) && (!own.IsLearner || settings.StaysLearner))
        {
            SpareLearnerData.In(_options).Keep();
            _log.Info($"this member is a {(own.IsLearner ? "learner" : "voter")} of its cluster", _log.Local);
            return true;
        }

        MemberListing listing = await ListAsync().ConfigureAwait(false);
        if (listing.Members.FirstOrDefault(each => each.Id == member.Id) is not { } listed)
        {
            // The cluster no longer lists this member, so end it once a majority confirms that. It might never find out
            // otherwise: if its log ends before the entry that added it, it knows no peer that could tell it of its removal.
            await _finder.ConfirmAsync(listing, each => each.Id == member.Id, member.Ending).ConfigureAwait(false);
            member.Retire(listing.Members);
            await member.Stopped.WaitAsync(member.Ending).ConfigureAwait(false);
            return true;
        }

        if (HasMoved(listed))
        {
            await UpdateAsync(listing, listed).ConfigureAwait(false);
            return false;
        }

        // Ask for the promotion only when this member is ready, which implies that it has published its name. The cluster then
        // knows that the id has been used, so no process that has lost its data can take the id of a voter.
        if (!listed.IsLearner || settings.StaysLearner || !member.IsReady)
        {
            throw CatchingUp();
        }

        if (_candidacy is not null && await _candidacy.OfferAsync(listing, member.Id, member.Ending).ConfigureAwait(false))
        {
            return false;
        }

        // Prefer the leader, because not every leader accepts a login that a follower passes on (spec 04 §4.4).
        MemberListing called = listing.Responders.FirstOrDefault(each => each.MemberId == member.LeaderId) ?? listing;
        await ClusterFinder.ChangeAsync(network.PromoteAsync(called.Endpoint, member.Id, member.Ending),
            "waiting for the cluster to promote this member").ConfigureAwait(false);
        return false;
    }

    private bool HasMoved(ClusterMember record) => !record.IsAtExactly(_options.PeerUrls);

    private JoinWaitException CatchingUp() => new("waiting for this member to catch up with its cluster", member.LeaderId == 0
        ? "it knows no leader"
        : string.Join("; ", transport.Transfers.Prepend($"it has applied {member.AppliedIndex} entries")));

    /// <summary>
    /// Reads the current member list. It asks the voters that this member knows as well as the URLs of --join, because the
    /// members at those URLs may have left the cluster.
    /// </summary>
    private async Task<MemberListing> ListAsync()
    {
        IEnumerable<string> known = member.Cluster.Voters.SelectMany(each => each.ClientUrls);
        (List<MemberListing> answers, List<EndpointResult<MemberListing>> failures) =
            await _finder.AskAllAsync(settings.Urls.Union(known), member.Ending).ConfigureAwait(false);
        string[] strangers = [.. answers.Where(answer => answer.ClusterId != member.ClusterId).Select(answer =>
            $"{answer.Endpoint} belongs to cluster {answer.ClusterId:x}, and this member to cluster {member.ClusterId:x}")];
        answers.RemoveAll(answer => answer.ClusterId != member.ClusterId);
        if (answers.Count == 0)
        {
            throw MemberSettingsCheck.FindWrongFlag(failures)
                ?? new JoinWaitException("waiting for a voter of this cluster to respond",
                string.Join("; ", failures.Select(each => $"{each}").Concat(strangers)), "check --join", mayLackQuorum: true);
        }

        // Check the lineage of the member that answered, because a restored or recovered copy of the cluster can have the same
        // cluster id and member ids.
        MemberListing listing = await _finder.ListAsync(answers, member.Ending).ConfigureAwait(false);
        if (listing.Members.FirstOrDefault(each => each.Id == listing.MemberId && each.Id != member.Id) is { } voter
            && await transport.AskAsync(voter.PeerUrls, member.Ending).ConfigureAwait(false) is var answer
            && answer?.IsOf(member.ClusterId, member.Lineage) != true)
        {
            throw new JoinWaitException("waiting for a voter with this member's cluster lineage",
                answer is null ? $"{voter.Label} does not respond" : $"{voter.Label} has lineage {answer.Lineage}",
                answer is null ? null : Lineage.Advice);
        }

        return listing;
    }

    private async Task UpdateAsync(MemberListing listing, ClusterMember listed)
    {
        if (listed.IsLearner && !member.Cluster.IsAtLeast(7))
        {
            // Some patches of etcd up to 3.6 take a learner for a voter after an update of its peer URLs (spec 04 §8.6).
            throw JoinWaitException.ForOperator("a learner cannot change its peer URL before etcd 3.7",
                $"the cluster knows it as {listed.Label}",
                $"run `etcdctl member remove {listed.HexId}`, move {_options.DataDirectory} away, and start it again");
        }

        if (await GetUrlErrorAsync(listing, listed).ConfigureAwait(false) is { } fault)
        {
            string urls = string.Join(',', _options.PeerUrls);
            string update = settings.GetCertificateError?.Invoke() is not null ? ""
                : $". If the others can use that URL, run `etcdctl member update {listed.HexId} --peer-urls={urls}`";
            throw JoinWaitException.ForOperator("the new peer URL of this member may not work",
                $"the cluster knows it as {listed.Label}; {urls}: {fault}",
                $"correct --initial-advertise-peer-urls or the peer certificate{update}");
        }

        if (listing.Members.FirstOrDefault(each => each.Id != member.Id && each.IsAtAnyOf(_options.PeerUrls)) is { } holder)
        {
            // Removing the holder is refused as unsafe while the others cannot call this member, but an update is not.
            throw JoinWaitException.ForOperator("another member is listed at its new peer URL",
                $"{holder.Label} no longer runs there", $"free that URL with `etcdctl member update {holder.HexId} "
                + $"--peer-urls={_options.PeerUrls[0].Split(':')[0]}://{holder.HexId}.invalid:2380`");
        }

        await ClusterFinder.ChangeAsync(network.UpdateAsync(listing.Endpoint, member.Id, _options.PeerUrls, member.Ending),
            "waiting for the cluster to update the peer URLs of this member").ConfigureAwait(false);
        _log.Info("updated the peer URLs of this member", _log.Local, ("from", listed.PeerUrls), ("to", _options.PeerUrls));
    }

    /// <summary>
    /// Returns why this member's new peer URLs may not work; null if they seem to. They are tested before the cluster stores
    /// them, because a member with a broken URL still looks healthy as long as it can call the others. If all members stored such
    /// URLs, the cluster would have no quorum with which to correct them.
    /// </summary>
    private async Task<string?> GetUrlErrorAsync(MemberListing listing, ClusterMember listed)
    {
        ClusterMember moved = listed with { PeerUrls = _options.PeerUrls };
        if (moved.PeerUrls.AreOnLoopback()
            && !listing.Members.All(each => each.Id == member.Id || each.PeerUrls.AreOnLoopback()))
        {
            return MemberSettingsCheck.Loopback;
        }

        // For a cluster of one, check only the certificate. It can always correct its URL later, and a test call could fail
        // wrongly, because a host may resolve its own name differently than other hosts do.
        if (listing.Members.Count == 1)
        {
            return settings.GetCertificateError?.Invoke();
        }

        // This host resolves the name in its own peer URL to a loopback address, so a call to itself proves nothing. Call the
        // peers instead: one that requires client certificates responds only if a name in this member's certificate resolves to
        // the address from which the call came.
        if (settings.NeedsPeerToCheckName)
        {
            RemoteCluster?[] others = await Task.WhenAll(listing.Members.Where(each => each.Id != member.Id)
                .Select(each => transport.AskAsync(each.PeerUrls, member.Ending))).ConfigureAwait(false);
            if (others.Any(each => each?.ClusterId == member.ClusterId && each.Settings["peer-client-cert-auth"] != "false"))
            {
                return null;
            }
        }

        IReadOnlyList<string> tested = settings.PeerHost is { } choice ? [choice.UrlForOwnCall] : moved.PeerUrls;
        RemoteCluster? answer = await transport.AskAsync(tested, member.Ending).ConfigureAwait(false);
        return answer?.ClusterId == member.ClusterId ? null
            : transport.LastFailureOf(tested) ?? "this member does not reach itself there";
    }
}
