using Grpc.Core;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Decision = Quorate.Protocol.Verdicts.SpareOfferResponse.Types.Outcome;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Offers a member with --voters to its cluster as a spare, which is a candidate for a free voter's seat, first without data and
/// then as a learner. The leader decides whether to add or promote it, because only the leader can tell that the membership has
/// not changed between its check and its proposal. The other voters just list the spare.
/// </summary>
internal sealed class SpareOfferSender(JoinSettings settings, MemberOptions options, IJoinNetwork network,
    IPeerTransport transport)
{
    /// <summary>
    /// A learner for which no voter's seat is free waits this long before it withdraws, because an operator may have added it and
    /// be about to promote it.
    /// </summary>
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(30);

    private readonly SpareLearnerData _copy = SpareLearnerData.In(options);
    private readonly HostDrainState _run = settings.Run ?? new HostDrainState(options.Time);
    private (SpareOfferRequest Offer, MemberListing Listing, long At)? _idle;
    private long? _needlessSince;
    private bool _isPaused;

    /// <summary>
    /// The obstacle or doubt that the last check of this host has found, such as too little memory, a voter that it cannot reach,
    /// or a failure given to <see cref="ReportAsync"/>. The next offer reports it to the voters.
    /// </summary>
    public HostCapacityCheck Capacity { get; set; } = new();

    /// <summary>
    /// Whether a spare that is not needed may just repeat its last offer, without reading the member list and checking its host
    /// again. The caller sets it only if all voters report that they support such offers, so that none of them promotes an
    /// unchecked spare.
    /// </summary>
    public bool MayIdle { get; set; }

    /// <summary>
    /// If the leader had no free seat for the last offer and <see cref="MayIdle"/> was set, repeats that offer with one call to
    /// each voter. Throws a <see cref="JoinWaitException"/> if there is still no seat, or the leader does not respond. In all
    /// other cases, and once the last full offer is 30 s old, it returns, and the caller reads the member list and checks the
    /// host again.
    /// </summary>
    public async Task IdleAsync(CancellationToken cancellation)
    {
        if (_idle is not { } idle)
        {
            return;
        }

        _idle = null;
        SpareOfferRequest offer = idle.Offer.Clone();
        (offer.Spare, offer.IdleVotersDigest) = (Describe(), SeatHandover.DigestOf(idle.Listing.Members));
        if (options.Time.GetElapsedTime(idle.At) < s_checkInterval
            && await AskVotersAsync(offer, idle.Listing, cancellation).ConfigureAwait(false)
                is { Outcome: Decision.NoPlace } decision)
        {
            _idle = idle;
            throw JoinWaitException.AsSpare(decision.Reason);
        }
    }

    /// <summary>
    /// Sends the voters an offer that names a failed check as its obstacle, so that the status output lists this spare and why it
    /// cannot join.
    /// </summary>
    public async Task ReportAsync(JoinWaitException failed, MemberListing listing, CancellationToken cancellation)
    {
        const int MaxLength = 600;
        Capacity = new HostCapacityCheck(string.Concat(failed.Explanation.EnumerateRunes().Take(MaxLength)));
        try
        {
            var offer = new SpareOfferRequest { Spare = Describe(), ClusterId = listing.ClusterId };
            await AskVotersAsync(offer, listing, cancellation).ConfigureAwait(false);
        }
        catch (JoinWaitException)
        {
            // Ignore that the offer did not reach the leader. The caller logs the failed check, which tells the operator more.
        }
    }

    /// <summary>
    /// Stores the number of voters, if it exceeds --voters and any number stored earlier, before this member removes its former
    /// id after a lost disk. The member offers itself with that number afterwards, so that a cluster with more voters than
    /// --voters takes it back and does not shrink.
    /// </summary>
    public void KeepSize(MemberListing listing)
    {
        if (VotersIn(listing.Members) > Math.Max(settings.Voters, _copy.FormerVoters))
        {
            _copy.FormerVoters = VotersIn(listing.Members);
        }
    }

    /// <summary>
    /// Offers this host to the voters. Returns true if the membership was changed for it. Returns false if the leader does not
    /// support spares and the cluster lacks a voter, so that the caller joins in the ordinary way; that is ruled out if this host
    /// was drained or a voter reports that automatic changes are paused. In all other cases it throws a
    /// <see cref="JoinWaitException"/>.
    /// </summary>
    /// <param name="learner">The id of this member; 0 if it has none.</param>
    public async Task<bool> OfferAsync(MemberListing listing, ulong learner, CancellationToken cancellation)
    {
        if (_copy.FormerVoters is > 0 and int former && VotersIn(listing.Members) >= former)
        {
            _copy.FormerVoters = 0;
        }

        var offer = new SpareOfferRequest
        {
            Spare = Describe(),
            ClusterId = listing.ClusterId,
            LearnerId = learner,
            Withdraws = learner != 0 && _needlessSince is { } since && options.Time.GetElapsedTime(since) >= s_grace,
        };
        SpareOfferResponse? decision = await AskVotersAsync(offer, listing, cancellation).ConfigureAwait(false);
        _idle = MayIdle && learner == 0 && decision is { Outcome: Decision.NoPlace }
            ? (offer, listing, options.Time.GetTimestamp()) : null;
        if (decision is null && !_isPaused && !_run.IsDrained
            && await HasVacancyAsync(listing, offer, cancellation).ConfigureAwait(false))
        {
            return false;
        }

        if (decision is null && offer.Withdraws)
        {
            await ClusterFinder.ChangeAsync(network.RemoveAsync(listing.Endpoint, learner, cancellation),
                "waiting for the cluster to remove this spare, which it does not need").ConfigureAwait(false);
            return true;
        }

        bool isNeedless = decision is null or { Outcome: Decision.NoPlace };
        if (isNeedless)
        {
            _needlessSince ??= options.Time.GetTimestamp();
        }

        return decision switch
        {
            { Outcome: Decision.Changed } => true,
            null => throw JoinWaitException.AsSpare(
                "the leader runs Go etcd, which replaces no dead voter"),
            _ => throw (isNeedless ? JoinWaitException.AsSpare(decision.Reason)
                : new JoinWaitException("waiting for the leader to give this member a place", decision.Reason)),
        };
    }

    private static int VotersIn(IReadOnlyList<ClusterMember> members) => members.Count(member => !member.IsLearner);

    /// <summary>
    /// Whether a seat is vacant, judged by the spare itself under a leader that does not support spares. Other spares that are
    /// learners with a lower id count as voters already, so that two spares do not both take the last seat.
    /// </summary>
    private async Task<bool> HasVacancyAsync(MemberListing listing, SpareOfferRequest offer, CancellationToken cancellation)
    {
        RemoteCluster?[] ahead = await Task.WhenAll(listing.Members
            .Where(member => member.IsLearner && (offer.LearnerId == 0 || member.Id < offer.LearnerId))
            .Select(member => transport.AskAsync(member.PeerUrls, cancellation))).ConfigureAwait(false);

        // One of those learners may have been promoted since the listing was read, so count the voters in their own member lists
        // too, and take the highest count.
        int voters = ahead.Select(each => each?.Members ?? []).Append(listing.Members).Max(VotersIn);
        return voters + ahead.Count(each => each?.Report is { IsSpare: true }) < offer.Spare.Voters;
    }

    private Spare Describe()
    {
        string obstacle = _run.IsDrained ? PlacementReport.Drained : Capacity.Obstacle;
        return new Spare
        {
            Name = options.Name,
            Zone = options.Zone,
            PeerUrls = { options.PeerUrls },
            ClientUrls = { options.ClientUrls },
            Voters = obstacle.Length > 0 ? 0 : Math.Max(settings.Voters, _copy.FormerVoters),
            ReplaceDeadAfterMs = obstacle.Length > 0 ? 0 : (long)settings.ReplaceDeadAfter.TotalMilliseconds,
            Obstacle = obstacle,
            Doubt = Capacity.Doubt,
            UptimeMs = (long)_run.Uptime.TotalMilliseconds,
        };
    }

    /// <summary>
    /// Sends an offer to all voters, and returns the leader's response. If none answers as the leader, it returns null if some
    /// voter does not support spares, because that one is probably the leader, and throws a <see cref="JoinWaitException"/> if no
    /// such voter was found.
    /// </summary>
    private async Task<SpareOfferResponse?> AskVotersAsync(SpareOfferRequest offer, MemberListing listing,
        CancellationToken cancellation)
    {
        // Call each voter at the endpoint where it has answered, or else at its own client URLs. Behind a load balancer, that
        // endpoint may lead to another member, so the leader is recognized by its response and not by its endpoint.
        List<Task<EndpointResult<SpareOfferResponse>>> asked = [.. listing.Members.Where(member => !member.IsLearner)
            .SelectMany(voter => listing.Responders.FirstOrDefault(answer => answer.MemberId == voter.Id) is { } answer
                ? [answer.Endpoint] : voter.ClientUrls.Select(url => new JoinEndpoint(url)))
            .Select(endpoint =>
                EndpointResult<SpareOfferResponse>.OfAsync(endpoint, at => network.OfferAsync(at, offer, cancellation)))];
        List<EndpointResult<SpareOfferResponse>> failures = [];
        _isPaused = false;
        while (asked.Count > 0)
        {
            EndpointResult<SpareOfferResponse> outcome = await asked.TakeFirstAsync().ConfigureAwait(false);
            _run.IsDrained |= outcome.Answer is { IsDrained: true };
            _isPaused |= outcome.Answer is { IsPaused: true };
            if (outcome.Answer is { Outcome: not Decision.NotLeader } decision)
            {
                return decision;
            }

            failures.AddRange(outcome.Answer is null ? [outcome] : []);
        }

        return failures.Exists(each => each.Error!.Code == StatusCode.Unimplemented) ? null
            : throw MemberSettingsCheck.FindWrongFlag(failures)
                ?? new JoinWaitException("waiting for the leader to respond at its client URL",
                    string.Join("; ", failures.Select(each => $"{each}").DefaultIfEmpty("no voter leads")));
    }
}
