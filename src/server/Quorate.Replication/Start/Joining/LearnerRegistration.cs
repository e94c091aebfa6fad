using Quorate.Fairness;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Obtains a member id for a process that has no data, by adding it to the cluster as a learner. Each step is derived from the
/// cluster's current member list, so a crash between any two steps is harmless.
/// </summary>
/// <remarks>
/// <para>
/// A process without data must never take an id whose votes or acknowledgements the cluster may have counted. It has forgotten
/// them, so it could vote twice in a term, or help to elect a leader that lacks an acknowledged write. It therefore takes only
/// the id of a learner that has never published its name. No quorum counts a learner, and <see cref="PostJoinReconciler"/> asks
/// for the promotion only after the name is published. Any other id at this member's peer URL is removed, and a new one is added.
/// The one exception is the second voter of a cluster of two; see <see cref="TryCompletePairAsync"/>.
/// </para>
/// <para>
/// An outdated member list could show an id as unused, so a majority of the voters must confirm what the list says about it. And
/// an id is taken or removed only if the cluster's calls for it arrive at this process, so that a misconfigured clone cannot
/// evict a healthy member.
/// </para>
/// </remarks>
internal sealed class LearnerRegistration(JoinSettings settings, MemberOptions options, IJoinNetwork network,
    IPeerTransport transport, ClusterFinder finder, EmptyDirectoryWatcher directory, MemberLogger log)
{
    private const string WaitsForCall = "waiting for the cluster to reach this member at its peer URL";
    private const string Remedy = "correct --initial-advertise-peer-urls, DNS, the firewall or the peer certificates";

    private static readonly Version s_oldest = new(3, 4);

    /// <summary>
    /// If the disk seems too small for the cluster's database, a member without --voters waits this long for free space, and then
    /// tries to join anyway.
    /// </summary>
    private static readonly TimeSpan s_doubtTime = TimeSpan.FromMinutes(1);

    /// <summary>A member that waits for its turn gives advice only once the same learners have been ahead this long.</summary>
    private static readonly TimeSpan s_turnTime = TimeSpan.FromSeconds(30);

    private readonly MemberSettingsCheck _preflight = new(settings, options, network);
    private readonly OwnLearnerTracker _claim = new(options);
    private readonly SpareOfferSender? _candidacy = settings.Voters > 0 ? new(settings, options, network, transport) : null;

    /// <summary>
    /// Whether this process has found a former id at its own peer URLs, and has begun to remove it. Another member with this
    /// member's name is then no obstacle to joining again: the cluster listed that member beside the former id, so an operator
    /// must have agreed to the shared name.
    /// </summary>
    private bool _mayShareName;
    private long? _doubtedSince;
    private (ulong[] Ids, long Since) _ahead = ([], 0);

    /// <summary>
    /// A member id whose data this process has discarded; 0 for none. It is never taken again, even if the cluster still lists it
    /// as not started.
    /// </summary>
    public ulong SpentId { get; init; }

    /// <inheritdoc cref="SpareOfferSender.IdleAsync"/>
    public Task IdleAsync(CancellationToken cancellation) => _candidacy?.IdleAsync(cancellation) ?? Task.CompletedTask;

    /// <summary>
    /// Takes the next step towards an id, such as removing a former id or adding a learner. Returns the cluster for the first
    /// start once there is an id to take, and null if another step must follow. Throws a <see cref="JoinWaitException"/> if it
    /// has to wait.
    /// </summary>
    /// <param name="answers">The lists of all members that have responded, read without a quorum.</param>
    public async Task<JoinResult?> StepAsync(List<MemberListing> answers, CancellationToken cancellation)
    {
        if (await TryCompletePairAsync(answers, cancellation).ConfigureAwait(false) is { } start)
        {
            return start;
        }

        MemberListing listing = await finder.ListAsync(answers, cancellation).ConfigureAwait(false);
        if (await TryWithdrawAsync(listing, cancellation).ConfigureAwait(false))
        {
            return null;
        }

        ClusterMember? own = listing.Members.FirstOrDefault(HasOwnUrl);
        if (_candidacy is null || own is not null)
        {
            CheckName(listing, own);
        }

        bool isUnused = own is { IsLearner: true, IsStarted: false } && own.Id != SpentId;
        try
        {
            start = await CheckAsync(listing, own, cancellation).ConfigureAwait(false);
        }
        catch (JoinWaitException failed) when (own is null && _candidacy is not null)
        {
            await _candidacy.ReportAsync(failed, listing, cancellation).ConfigureAwait(false);
            throw;
        }

        (string, object?) cluster = ("cluster-id", listing.ClusterId.ToString("x"));
        if (own is null)
        {
            _claim.Record();
            if (_candidacy is not null && await _candidacy.OfferAsync(listing, 0, cancellation).ConfigureAwait(false))
            {
                log.Info("the leader has added this spare as a learner", cluster, ("peer-urls", options.PeerUrls));
                return null;
            }

            CheckName(listing, own);
            CheckTurn(listing);
            await ClusterFinder.ChangeAsync(network.AddLearnerAsync(listing.Endpoint, options.PeerUrls, cancellation),
                "waiting for the cluster to add this member").ConfigureAwait(false);
            log.Info("added this member to the cluster as a learner", cluster, ("peer-urls", options.PeerUrls));
            return null;
        }

        if (!isUnused)
        {
            _mayShareName = true;
            _candidacy?.KeepSize(listing);
            await ClusterFinder.ChangeAsync(network.RemoveAsync(listing.Endpoint, own.Id, cancellation),
                "waiting for the cluster to remove the former id of this member").ConfigureAwait(false);
            log.Warn("removed the former id of this member, because its data directory is empty", cluster,
                ("former-member-id", own.HexId), ("data-dir", options.DataDirectory));
            return null;
        }

        var data = SpareLearnerData.In(options);
        if (data.HasAsideOf(start.Cluster.Lineage))
        {
            // A majority of the voters has just responded, so the old data is not needed, and the disk may not hold both copies.
            data.DeleteAside();
            log.Info("deleted the data that this host had set aside, because it takes a new copy", ("path", data.AsidePath));
        }
        else if (data.MeasureAside() > 0)
        {
            log.Warn("keeping the data that this host had set aside, because it may be the last copy of an earlier cluster",
                ("path", data.AsidePath), ("remedy", "move it to another disk or delete it, before this one fills up; with "
                    + $"--wal-dir, also the folder {SpareLearnerData.AsideFolder} there"));
        }

        if (_candidacy is not null)
        {
            data.Begin(own.Id);
        }

        log.Info("joining the cluster as a learner", cluster, ("local-member-id", own.HexId),
            ("compat-version", start.Version.ToString(2)));
        return start;
    }

    /// <summary>
    /// Throws if this member must not yet add, remove or take an id at its peer URLs. Returns the cluster that it would
    /// join.
    /// </summary>
    private async Task<JoinResult> CheckAsync(MemberListing listing, ClusterMember? own, CancellationToken cancellation)
    {
        if (own is null && _claim.IsPausing)
        {
            throw new JoinWaitException(WaitsForCall,
                $"no call arrived at {string.Join(',', options.PeerUrls)}, so it has withdrawn and will retry", Remedy);
        }

        if (_candidacy is null)
        {
            CheckTurn(listing);
        }

        List<(ClusterMember Voter, RemoteCluster Answer)> voters =
            await finder.ConfirmAsync(listing, HasOwnUrl, cancellation).ConfigureAwait(false);
        if (options.FencesSiblings)
        {
            new SiblingDirectoryGuard(options).CheckJoin(voters.Select(each => each.Answer.Lineage));
        }

        // A learner that "member replace" has added is checked too, because the leader would not promote it.
        if (own is null || (own is { IsLearner: true, IsStarted: false } && !settings.StaysLearner))
        {
            CheckFitness([.. voters.Select(each => each.Answer)], isAdded: own is not null);
        }

        if (own is null)
        {
            ulong[] running = [.. voters.SelectMany(each => each.Answer.Report?.Contacts ?? [])
                .Where(contact => contact.IsConnected).Select(contact => contact.MemberId)];
            if (listing.Members.Except(voters.Select(each => each.Voter))
                .FirstOrDefault(member => !member.IsLearner && running.Contains(member.Id)) is { } missed)
            {
                _candidacy?.Capacity = _candidacy.Capacity with { Doubt = $"it cannot reach {missed.Label}" };
            }

            _candidacy?.MayIdle = voters.Count(each => each.Answer.Report is not null)
                == listing.Members.Count(member => !member.IsLearner);
        }

        return await PrepareAsync(listing, voters, cancellation).ConfigureAwait(false);
    }

    private void CheckFitness(RemoteCluster[] voters, bool isAdded)
    {
        long quota = settings.StaysLearner ? long.MaxValue : Quota.Of(options.QuotaBackendBytes);
        var capacity = HostCapacityCheck.Of(quota, FindFreeSpace(voters[0].Lineage),
            new HeapPlan(options.HeapLimit, options.MemoryBytes).DataLimit, voters.Select(voter => voter.Report));
        _candidacy?.Capacity = capacity;
        if (capacity.Obstacle.Length > 0)
        {
            throw JoinWaitException.ForOperator("this member cannot hold the data of its cluster", capacity.Obstacle,
                remedy: null);
        }

        if (!isAdded && _candidacy is null && capacity.Doubt.Length > 0
            && options.Time.GetElapsedTime(_doubtedSince ??= options.Time.GetTimestamp()) < s_doubtTime)
        {
            throw new JoinWaitException("waiting for disk space", capacity.Doubt,
                "free some space; after a minute, it tries anyway");
        }
    }

    /// <summary>Returns the bytes that are free once any data of this cluster that was set aside has been deleted.</summary>
    private long FindFreeSpace(Lineage? cluster)
    {
        try
        {
            long free = options.Files.FreeSpace(options.DataDirectory);
            var data = SpareLearnerData.In(options);
            return data.HasAsideOf(cluster) ? Math.Max(free, free + data.MeasureAside()) : free;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return long.MaxValue;
        }
    }

    /// <summary>
    /// Takes the id of the second voter that an operator has added to a cluster of one with <c>member add</c>. Returns null in
    /// any other situation. Such a cluster has no quorum until the new voter runs, so it could not add a learner. The id is safe
    /// to take even if an earlier process has voted with it: a majority of two voters is both of them, so the other one remembers
    /// every election and every committed entry.
    /// </summary>
    private async Task<JoinResult?> TryCompletePairAsync(List<MemberListing> answers, CancellationToken cancellation)
    {
        MemberListing listing = answers[0];
        if (settings.StaysLearner || answers.Exists(each => each.MemberId != listing.MemberId)
            || listing.Members is not [{ IsLearner: false }, { IsLearner: false }]
            || listing.Members.FirstOrDefault(HasOwnUrl) is not { IsStarted: false } own || own.Id == SpentId)
        {
            return null;
        }

        CheckName(listing, own);
        List<(ClusterMember Voter, RemoteCluster Answer)> other = await finder.ConfirmAsync(
            listing with { Members = [.. listing.Members.Where(each => each.Id != own.Id)] }, each => each.Id != own.Id,
            cancellation).ConfigureAwait(false);
        JoinResult start = await PrepareAsync(listing, other, cancellation).ConfigureAwait(false);
        log.Info("joining the cluster as the second voter, which an operator has added", ("local-member-id", own.HexId));
        return start;
    }

    private async Task<bool> TryWithdrawAsync(MemberListing listing, CancellationToken cancellation)
    {
        if (_claim.FindIn(listing) is not { } learner)
        {
            return false;
        }

        bool isReached = (network.CalledIds.Contains(learner.Id) && learner.IsAtExactly(options.PeerUrls))
            || (await transport.AskAsync(learner.PeerUrls, cancellation).ConfigureAwait(false))?.ClusterId == listing.ClusterId;
        directory.Check();
        if (!_claim.GivesUp(learner, isReached))
        {
            return false;
        }

        await finder.ConfirmAsync(listing, each => each.Id == learner.Id, cancellation).ConfigureAwait(false);
        await ClusterFinder.ChangeAsync(network.RemoveAsync(listing.Endpoint, learner.Id, cancellation),
            "waiting for the cluster to remove the unreachable learner of this member").ConfigureAwait(false);
        log.Warn("withdrew the learner of this member, because the cluster does not reach it", ("peer-urls", learner.PeerUrls),
            ("remedy", Remedy));
        return true;
    }

    /// <summary>
    /// Makes the checks that precede any change of the membership, and returns the cluster for a first start. The data directory
    /// is checked last, because data may appear in it while the other checks wait for the network.
    /// </summary>
    private async Task<JoinResult> PrepareAsync(MemberListing listing,
        List<(ClusterMember Voter, RemoteCluster Answer)> voters, CancellationToken cancellation)
    {
        RemoteCluster[] answers = [.. voters.Select(each => each.Answer)];
        if (_preflight.FindProblem([listing.Endpoint], answers) is { } problem)
        {
            throw problem;
        }

        Version version = await ChooseVersionAsync(voters[0].Voter, cancellation).ConfigureAwait(false);
        if (listing.Members.FirstOrDefault(HasOwnUrl) is { } own)
        {
            await CheckAddressAsync(own, cancellation).ConfigureAwait(false);
        }

        directory.Check();
        var cluster = new RemoteCluster(listing.ClusterId, listing.Members)
        {
            Lineage = answers.Select(answer => answer.Lineage).FirstOrDefault(lineage => lineage is not null),
            Quota = answers.Min(answer => answer.Quota),
        };
        return new JoinResult(cluster, version, StartKind.Enrol);
    }

    private bool HasOwnUrl(ClusterMember member) => member.IsAtAnyOf(options.PeerUrls);

    /// <summary>
    /// Throws if the cluster has a member that matches this one only in part: it has the same name at other peer URLs, or one of
    /// its peer URLs with another name or further URLs. That may be a mistake in the flags, so only an operator may replace such
    /// a member. The first kind of match is ignored if the cluster also lists <paramref name="own"/>, a member at this one's peer
    /// URLs, or if <see cref="_mayShareName"/> is set.
    /// </summary>
    private void CheckName(MemberListing listing, ClusterMember? own)
    {
        const string Clash = "the cluster has another member with this name or peer URL";
        string urls = string.Join(',', options.PeerUrls);
        if (own is null)
        {
            if (!_mayShareName && listing.Members.FirstOrDefault(member => member.Name == options.Name) is { } namesake)
            {
                throw JoinWaitException.ForOperator(Clash, $"{namesake.Label} has the name of this member, which is at {urls}",
                    $"change --name; or to replace that member, run `etcdctl member replace {options.Name} --peer-urls={urls}`");
            }
        }
        else if ((own.IsStarted && own.Name != options.Name) || !own.IsAtExactly(options.PeerUrls))
        {
            // Only the arrival of the cluster's calls for that member shows that this process has taken its place.
            string removal = network.CalledIds.Contains(own.Id)
                ? $"; or if that member is gone, run `etcdctl member remove {own.HexId}`" : "";
            throw JoinWaitException.ForOperator(Clash,
                $"{own.Label} has a peer URL of this member, which is {options.Name} at {urls}",
                $"correct --name or --initial-advertise-peer-urls{removal}");
        }
    }

    /// <summary>
    /// Throws a <see cref="JoinWaitException"/> if other learners use up the cluster's learner limit. Members that join at the
    /// same time thus take turns.
    /// </summary>
    private void CheckTurn(MemberListing listing)
    {
        ClusterMember[] learners = [.. listing.Members.Where(member => member.IsLearner && !HasOwnUrl(member))];
        if (learners.Length < Math.Max(options.MaxLearners, 1))
        {
            return;
        }

        ulong[] ids = [.. learners.Select(learner => learner.Id).Order()];
        if (!ids.SequenceEqual(_ahead.Ids))
        {
            _ahead = (ids, options.Time.GetTimestamp());
        }

        string cause = string.Join("; ", learners.Select(learner => $"{learner.Label} is a learner"));
        if (options.Time.GetElapsedTime(_ahead.Since) < s_turnTime)
        {
            throw new JoinWaitException("waiting for this member's turn to join", cause);
        }

        throw new JoinWaitException(
            $"waiting to join, because the learners use up this member's --max-learners={options.MaxLearners}", cause,
            "if this persists, give this member the --max-learners of the others, which must be above the number of "
            + "replicas. `etcdctl member status` names any learner that is to be promoted or removed");
    }

    /// <summary>
    /// Checks that this process really is the one at the peer URLs of a listed member: no running member answers there, and the
    /// cluster's calls for that id arrive here. The first test alone is not enough. A clone with the same flags that cannot reach
    /// the healthy original would pass it, and would then remove the original from the cluster.
    /// </summary>
    private async Task CheckAddressAsync(ClusterMember own, CancellationToken cancellation)
    {
        if (await transport.AskAsync(own.PeerUrls, cancellation).ConfigureAwait(false) is not null)
        {
            throw new JoinWaitException("waiting, because another running member responds at the peer URL of this member",
                $"{own.Label} responds", "stop that member, or give this one another --name and --initial-advertise-peer-urls");
        }

        if (!network.CalledIds.Contains(own.Id))
        {
            throw new JoinWaitException(WaitsForCall, $"no call for {own.Label} arrives here",
                own.IsStarted ? Remedy : $"{Remedy}; if the URL is wrong, also run `etcdctl member remove {own.HexId}`");
        }
    }

    private async Task<Version> ChooseVersionAsync(ClusterMember voter, CancellationToken cancellation)
    {
        Version cluster = await finder.AskVersionAsync(voter, cancellation).ConfigureAwait(false)
            ?? throw new JoinWaitException("waiting for the version of the cluster", $"{voter.Label} does not report it");
        if (cluster < s_oldest || cluster > options.CompatVersion)
        {
            throw new BootstrapException("incompatible with current running cluster")
            {
                Advice = cluster < s_oldest ? $"upgrade the cluster from {cluster} to etcd 3.4" : EtcdVersion.RemedyFor(cluster),
            };
        }

        return settings.FollowsClusterVersion ? cluster : options.CompatVersion;
    }
}
