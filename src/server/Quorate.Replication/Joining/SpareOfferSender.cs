using Grpc.Core;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Decision = Quorate.Protocol.Verdicts.SpareOfferResponse.Types.Outcome;

namespace Quorate.Replication.Joining;

/// <summary>
/// Offers a member with --voters to its cluster, first without data and then as a learner. The leader decides, because only it
/// can tell that nothing has changed between a check and a change. The other voters just list the spare.
/// </summary>
internal sealed class SpareOfferSender(JoinSettings settings, MemberOptions options, IJoinNetwork network)
{
    /// <summary>
    /// A learner for which no voter's seat is free waits this long before it withdraws, because an operator may have added it and
    /// be about to promote it.
    /// </summary>
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(30);

    private readonly SpareDataFiles _copy = SpareDataFiles.In(options);
    private readonly HostDrainState _run = settings.Run ?? new HostDrainState(options.Time);
    private (SpareOfferRequest Offer, MemberListing Listing, List<MemberListing> Answers, long At)? _idle;
    private long? _needlessSince;
    private bool _isPaused;

    /// <summary>
    /// Whether this host can hold the cluster's data, as last checked. The next offer reports it to the leader.
    /// </summary>
    public HostCapacity Capacity { get; set; } = new();

    /// <summary>
    /// Whether a spare that is not needed may just repeat its last offer, without reading the member list and checking its host
    /// again. All voters must support such offers, so that none of them promotes an unchecked spare.
    /// </summary>
    public bool MayIdle { get; set; }

    /// <summary>
    /// Repeats the last offer if no seat was free for it, with one call to each voter. Throws a <see cref="JoinWaitException"/>
    /// if there is still none. Otherwise, and at least every 30 s, it returns, and the caller reads the member list and checks
    /// the host again.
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
            && await AskVotersAsync(offer, idle.Listing, idle.Answers, cancellation).ConfigureAwait(false)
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
    public async Task ReportAsync(JoinWaitException failed, MemberListing listing, List<MemberListing> answers,
        CancellationToken cancellation)
    {
        const int MaxLength = 600;
        Capacity = new HostCapacity(string.Concat(failed.Explanation.EnumerateRunes().Take(MaxLength)));
        try
        {
            var offer = new SpareOfferRequest { Spare = Describe(), ClusterId = listing.ClusterId };
            await AskVotersAsync(offer, listing, answers, cancellation).ConfigureAwait(false);
        }
        catch (JoinWaitException)
        {
            // The caller logs the failed check, which says more.
        }
    }

    /// <summary>
    /// Stores the number of voters before a member that has lost its disk removes its former id. It offers itself with that
    /// number afterwards, so that a cluster with more voters than --voters takes it back and does not shrink.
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
    /// support spares and the cluster lacks a voter, so that the caller joins in the ordinary way. Otherwise it throws a
    /// <see cref="JoinWaitException"/>.
    /// </summary>
    /// <param name="answers">The members that have responded at the URLs of --join.</param>
    /// <param name="learner">The id of this member; 0 if it has none.</param>
    public async Task<bool> OfferAsync(ClusterFinder finder, MemberListing listing, List<MemberListing> answers, ulong learner,
        CancellationToken cancellation)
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
        SpareOfferResponse? decision = await AskVotersAsync(offer, listing, answers, cancellation).ConfigureAwait(false);
        _idle = MayIdle && learner == 0 && decision is { Outcome: Decision.NoPlace }
            ? (offer, listing, answers, options.Time.GetTimestamp()) : null;
        if (decision is null && !_isPaused && !_run.IsDrained
            && await HasVacancyAsync(finder, listing, offer, cancellation).ConfigureAwait(false))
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
        _needlessSince = isNeedless ? _needlessSince ?? options.Time.GetTimestamp() : _needlessSince;
        return decision switch
        {
            { Outcome: Decision.Changed } => true,
            null => throw JoinWaitException.AsSpare(
                "the leader runs Go etcd or Quorate before 0.5.0, which replace no dead voter"),
            _ => throw (isNeedless ? JoinWaitException.AsSpare(decision.Reason)
                : new JoinWaitException("waiting for the leader to give this member a place", decision.Reason)),
        };
    }

    private static int VotersIn(IReadOnlyList<ClusterMember> members) => members.Count(member => !member.IsLearner);

    /// <summary>
    /// Whether a seat is vacant, judged by the spare itself under a leader that knows no spares. Other spares that are learners
    /// with a lower id count as voters already, so that two spares do not both take the last seat.
    /// </summary>
    private static async Task<bool> HasVacancyAsync(ClusterFinder finder, MemberListing listing, SpareOfferRequest offer,
        CancellationToken cancellation)
    {
        RemoteCluster?[] ahead = await Task.WhenAll(listing.Members
            .Where(member => member.IsLearner && (offer.LearnerId == 0 || member.Id < offer.LearnerId))
            .Select(member => finder.AskPeerAsync(member, cancellation))).ConfigureAwait(false);

        // One of them may have been promoted since the listing.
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
    /// Sends an offer to all voters, and returns the leader's response. Returns null if none answers as the leader and one does
    /// not support spares, so that it is probably the leader.
    /// </summary>
    private async Task<SpareOfferResponse?> AskVotersAsync(SpareOfferRequest offer, MemberListing listing,
        List<MemberListing> answers, CancellationToken cancellation)
    {
        // Behind a load balancer, the endpoint at which a member has responded may lead to another one.
        List<Task<EndpointResult<SpareOfferResponse>>> asked = [.. listing.Members.Where(member => !member.IsLearner)
            .SelectMany(voter => answers.Find(answer => answer.MemberId == voter.Id) is { } answer ? [answer.Endpoint]
                : voter.ClientUrls.Select(url => new JoinEndpoint(url)))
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
