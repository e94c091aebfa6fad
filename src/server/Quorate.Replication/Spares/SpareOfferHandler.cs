using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Outcome = Quorate.Protocol.Verdicts.SpareOfferResponse.Types.Outcome;

namespace Quorate.Replication.Spares;

/// <summary>
/// Responds to the offers of spares. A spare is a host that waits to become a voter, and keeps offering itself for that. The
/// leader adds or promotes one only while it handles an offer. It keeps no plan: each step follows from the list of members, and
/// is proposed only while that list is current.
/// </summary>
internal sealed class SpareOfferHandler(MemberContext local, SeatChangeProposer changes, ReadBarrier reads,
    MembershipRequests members,
    ReplicatedState stores)
{
    /// <summary>A spare that is not the best possible choice waits this long, so that a better one can offer itself.</summary>
    private static readonly TimeSpan s_headStart = TimeSpan.FromSeconds(4);

    private readonly PromotionCheck _promotion = new(local, reads);
    private readonly LearnerStallCheck _copy = new(local);
    private (int Count, long Last) _spreads;
    private int _isBusy;

    private bool IsPaused =>
        ReplacementPause.Remaining(stores.Auth.SettingRoles, local.Options.Time.GetUtcNow()) > TimeSpan.Zero;

    /// <summary>
    /// How many voters this member has begun to replace, as the leader, only to even out the zones. A day without a move resets
    /// the count.
    /// </summary>
    private int RecentSpreads => local.Options.Time.GetElapsedTime(_spreads.Last).TotalDays < 1 ? _spreads.Count : 0;

    /// <summary>
    /// Records an offer and, on the leader, makes the next change for it. The call cannot be cancelled: once a dead voter has
    /// been removed, its successor must be promoted even if the spare has closed the connection.
    /// </summary>
    public async Task<SpareOfferResponse> RespondAsync(SpareOfferRequest offer)
    {
        TimeSpan waited = local.Spares.Note(offer.Spare);
        Spare spare = local.Spares.Annotate(offer.Spare);
        SpareOfferResponse response = await DecideExclusivelyAsync(offer, spare, waited).ConfigureAwait(false);
        (response.IsDrained, response.IsPaused) = (spare.Obstacle == PlacementReport.Drained, IsPaused);
        return response;
    }

    private async Task<SpareOfferResponse> DecideExclusivelyAsync(SpareOfferRequest offer, Spare spare, TimeSpan waited)
    {
        if (!local.IsLeader)
        {
            return new SpareOfferResponse { Outcome = Outcome.NotLeader };
        }

        if (Interlocked.Exchange(ref _isBusy, 1) != 0)
        {
            return Wait("another change is under way");
        }

        try
        {
            return await DecideAsync(offer, spare, waited).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            return Wait(error.Advice ?? error.Message);
        }
        catch (OperationCanceledException)
        {
            throw EtcdErrors.ServerStopped;
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    private static SpareOfferResponse Wait(string reason) => new() { Outcome = Outcome.Wait, Reason = reason };

    private async Task<SpareOfferResponse> DecideAsync(SpareOfferRequest offer, Spare spare, TimeSpan waited)
    {
        (ClusterView view, long begun) = (local.Cluster, local.Options.Time.GetTimestamp());
        bool IsWilling() => local.Spares.Annotate(spare, local.Options.Time.GetElapsedTime(begun)).Obstacle.Length == 0;
        ClusterMember? learner = view.Sorted.FirstOrDefault(member => member.IsAtAnyOf(spare.PeerUrls));
        if ((learner?.Id ?? 0) != offer.LearnerId || learner is { IsLearner: false }
            || (offer.IdleVotersDigest != 0 && offer.IdleVotersDigest != SeatHandover.DigestOf(view.Voters)))
        {
            return Wait("the members have changed");
        }

        (SeatFinder finder, SeatDecision seat) = await FindSeatAsync(view, spare, offer.LearnerId, waited).ConfigureAwait(false);
        Announce(seat, spare, isCopying: learner is not null);
        switch (OfferRules.Decide(offer, seat.IsFree, fitsOtherSeat: finder.Find(spare).Leaving is not null))
        {
            case OfferStep.Refuse:
                return new SpareOfferResponse { Outcome = Outcome.NoPlace, Reason = seat.Reason };
            case OfferStep.Invite:
                return Wait("there may be a place");
            case OfferStep.PromoteLearner:
                await PromoteAsync(view, learner!, spare, seat, finder, IsWilling).ConfigureAwait(false);
                break;
            case OfferStep.RemoveLearner:
                await changes.RemoveAsync(view, learner!, $"it is not needed: {seat.Reason}", () => true).ConfigureAwait(false);
                break;
            case OfferStep.AddLearner:
                if ((FindBetter(finder, spare, seat, waited)
                    ?? await ClearWayAsync(view, spare, seat, finder, waited).ConfigureAwait(false)) is { } obstacle)
                {
                    return Wait(obstacle);
                }

                await AddAsync(view, spare, seat, begun, IsWilling).ConfigureAwait(false);
                break;
        }

        return new SpareOfferResponse { Outcome = Outcome.Changed, Reason = seat.Reason };
    }

    /// <summary>Like <see cref="MakeRoomAsync"/>, but also reports the obstacle in the cluster's status.</summary>
    private async Task<string?> ClearWayAsync(ClusterView view, Spare spare, SeatDecision seat, SeatFinder finder,
        TimeSpan waited)
    {
        string? obstacle = await MakeRoomAsync(view, spare, finder).ConfigureAwait(false);
        if (obstacle is not null)
        {
            Announce(seat with { Reason = obstacle, Remaining = null }, spare, isCopying: false);
            local.Findings.Report("vacancy", (seat.Silent ?? seat.Leaving) is not null || waited < SpareList.Lifetime ? []
                : [new Concern(ConcernKind.JoinWaits, 0, $"Spares wait to fill a vacancy, because {obstacle}")],
                _ => local.IsLeader && ReferenceEquals(local.Cluster, view) && local.Spares.All.Length > 0);
        }

        return obstacle;
    }

    private async Task AddAsync(ClusterView view, Spare spare, SeatDecision seat, long begun, Func<bool> isWilling)
    {
        ClusterMember added = members.NewMember([.. spare.PeerUrls], isLearner: true);
        if (seat.Leaving is not null)
        {
            added = added with { Id = SeatHandover.IdAfter(view, seat.Leaving.Id, added.Id) };
        }

        await changes.ProposeAsync(view, ConfChangeType.AddLearnerNode, added.Id,
            LearnerAddition.ContextOf(added, local.Options.MaxLearners), isWilling).ConfigureAwait(false);
        if (seat.IsForSpread)
        {
            _spreads = (RecentSpreads + 1, begun);
        }

        local.Changes.Record("MemberAdd", $"added {spare.Name} as a learner, because {seat.Reason}");
        Announce(seat, spare, isCopying: true);
    }

    /// <summary>
    /// Finds a seat for a spare. The voters' stored reports are enough to refuse an offer. They may be too old to justify a
    /// change, so the voters are asked again before a seat counts as free.
    /// </summary>
    private async Task<(SeatFinder, SeatDecision)> FindSeatAsync(ClusterView view, Spare spare, ulong learner, TimeSpan waited)
    {
        // Before a spare takes a seat only to even out the zones, it must have waited as long as it would for a dead voter. That
        // time doubles with each recent move, so a zone that keeps failing and returning causes only a few moves.
        // A learner's own move is counted already. It needs the simple time, in case it was added for a drain that has failed.
        TimeSpan credited = waited / Math.Pow(2, learner == 0 ? RecentSpreads : 0);
        SeatDecision Find(SeatFinder judge) => judge.Find(spare, learner) switch
        {
            { IsForSpread: true } when credited < SeatFinder.PatienceOf(spare) =>
                new SeatDecision(IsFree: false, "it evens out the zones once it has been stable for long enough"),
            var found => found,
        };

        var finder = new SeatFinder(local, view, local.PeerReports.ReportOf, IsPaused);
        if (Find(finder) is { IsFree: false } none)
        {
            return (finder, none);
        }

        PeerAnswer[] answers = [.. (await local.AskOthersAsync(view.Voters, local.Ending).ConfigureAwait(false))
            .Where(answer => answer.IsOurs)];
        finder = new SeatFinder(local, view, id => Array.Find(answers, answer => answer.Member.Id == id)?.Cluster!.Report,
            IsPaused);
        SeatDecision seat = Find(finder);
        return (finder, answers.Any(answer => answer.Member == seat.Silent)
            ? new SeatDecision(IsFree: false, $"{seat.Silent!.Label} responds at its peer URL", seat.Silent) : seat);
    }

    /// <summary>
    /// Returns why this spare must wait for a better one, which is either known or may still offer itself; null if it need not
    /// wait.
    /// </summary>
    private string? FindBetter(SeatFinder finder, Spare spare, SeatDecision seat, TimeSpan waited)
    {
        (bool, int) rank = finder.RankOf(spare, seat);
        bool IsBetter(Spare other) => finder.Find(other) is { IsFree: true } free && free.IsForSpread == seat.IsForSpread
            && finder.RankOf(other, free).CompareTo(rank) < 0;
        return Array.Find(local.Spares.All, IsBetter) switch
        {
            { } better => $"{better.Name} is fitter, or spreads the voters better",
            _ when rank != (false, 0) && waited < s_headStart => "a better spare may still offer itself",
            _ => null,
        };
    }

    /// <summary>
    /// Returns why no learner can be added now; null if one can. It removes a learner that is in the way and is dead or stalled.
    /// </summary>
    private async Task<string?> MakeRoomAsync(ClusterView view, Spare spare, SeatFinder finder)
    {
        ClusterMember[] learners = [.. view.Sorted.Where(member => member.IsLearner)];
        bool IsDead(ClusterMember learner) => local.Silence.Of(learner.Id) >= PatienceWith(learner, view, spare);
        bool isFull = learners.Length >= Math.Max(local.Options.MaxLearners, 1);
        if (isFull && Array.Find(learners, IsDead) is { } dead)
        {
            string silence = PlacementReport.Text(local.Silence.Of(dead.Id));
            await changes.RemoveAsync(view, dead, $"it was silent for {silence}, and kept spares out", () => IsDead(dead))
                .ConfigureAwait(false);
            return "a dead learner was in the way";
        }

        foreach (ClusterMember joining in learners.Where(learner => !IsDead(learner) && MayBeJoining(learner)))
        {
            if (await local.PeerReports.IsReplicaAsync(local, joining).ConfigureAwait(false))
            {
                continue;
            }

            // A spare with a Doubt may fail to copy the database, for example because its own last attempt stalled. It displaces
            // no learner, or two such spares could displace each other without end.
            ClusterMember? cutOff = joining.HasPublished ? finder.FindCutOff(joining) : null;
            if (spare.Doubt.Length > 0
                || !await _copy.IsStalledAsync(joining, cutOff is not null, PatienceWith(joining, view, spare),
                    stores.Backend.Size).ConfigureAwait(false))
            {
                return $"{joining.Label} is joining first";
            }

            local.Spares.NoteStall(joining);
            string cause = cutOff is null ? "its copy made no progress" : $"it had no link to {cutOff.Label}";
            await changes.RemoveAsync(view, joining, cause, () => true).ConfigureAwait(false);
            return "a stalled learner was in the way";
        }

        return isFull ? "the learners use up --max-learners; remove one, or raise it on all members"
            : PromotionCheck.CheckNoneDisputed(view)?.Message;
    }

    /// <summary>
    /// Returns how long a learner may be silent or stalled before it is removed. For the successor of a running voter, that is at
    /// most <see cref="SpareList.Lifetime"/>, because a host that is being drained cannot wait long.
    /// </summary>
    private static TimeSpan PatienceWith(ClusterMember learner, ClusterView view, Spare spare) =>
        SeatHandover.PredecessorOf(view, learner.Id) is not null && SpareList.Lifetime < SeatFinder.PatienceOf(spare)
            ? SpareList.Lifetime : SeatFinder.PatienceOf(spare);

    /// <summary>
    /// Whether a learner may be on its way to a vote, unless it turns out to be a replica. That holds for a connected learner
    /// that has not published itself yet, or reports that it is a spare. Without a report, it counts as a spare if it runs
    /// Quorate, which <c>HonoursProposalTerms</c> shows. For a disconnected learner, it holds until it has been silent for
    /// <see cref="SpareList.Lifetime"/>.
    /// </summary>
    private bool MayBeJoining(ClusterMember learner) => !local.IsConnected(learner.Id)
        ? local.Silence.Of(learner.Id) < SpareList.Lifetime
        : !learner.HasPublished
            || (local.PeerReports.ReportOf(learner.Id)?.IsSpare ?? local.Transport.HonoursProposalTerms(learner.Id));

    /// <summary>
    /// Promotes a learner, in the order that keeps the quorum safest. A dead voter is removed before the promotion, because an
    /// additional voter would raise the quorum, and the cluster would then depend on the newcomer. A running voter is removed
    /// afterwards, by <see cref="HandoverCompletion"/>, because removing it first would let the cluster tolerate one failure less
    /// until the promotion.
    /// </summary>
    private async Task PromoteAsync(ClusterView view, ClusterMember learner, Spare spare, SeatDecision seat, SeatFinder finder,
        Func<bool> isWilling)
    {
        if (await _promotion.FindRefusalAsync(learner.Id, local.Ending).ConfigureAwait(false) is { } notReady)
        {
            throw notReady;
        }

        if (seat.Leaving is not null && finder.FindCutOff(learner) is { } cutOff)
        {
            throw new EtcdException(Grpc.Core.StatusCode.Unavailable, $"{cutOff.Label} is not connected to this spare");
        }

        if (seat.Silent is { } dead)
        {
            await changes.RemoveAsync(view, dead, $"it was silent for {PlacementReport.Text(local.Silence.Of(dead.Id))}",
                () => local.Silence.Of(dead.Id) >= finder.PatienceWith(dead, spare) && local.IsConnected(learner.Id)
                    && isWilling())
                .ConfigureAwait(false);
            view = local.Cluster;
        }

        byte[] promotion = new ClusterMember(learner.Id, [], "", [], false).ToJson(isPromotion: true);
        await changes.ProposeAsync(view, ConfChangeType.AddNode, learner.Id, promotion, () => isWilling()
                && (seat.Leaving is null ? view.Voters.Length < spare.Voters
                    : local.IsConnected(learner.Id) && QuorumChangeRules.CheckPromote(view, local.IsConnected) is null))
            .ConfigureAwait(false);
        local.Changes.Record("MemberPromote", $"promoted {spare.Name}, because {seat.Reason}");
    }

    /// <summary>
    /// Reports the pending replacement of a silent voter as a concern in the cluster's status. The concern ends when the voter
    /// returns or is removed, or when no spare is there to replace it. Without a silent voter, this does nothing.
    /// </summary>
    private void Announce(SeatDecision seat, Spare spare, bool isCopying)
    {
        long since = local.Options.Time.GetTimestamp();
        if (seat.Silent is not { } silent)
        {
            return;
        }

        string text = seat switch
        {
            { Remaining: null } => $"The spare {spare.Name} waits to replace {silent.Name}, because {seat.Reason}",
            { IsFree: true } when isCopying => $"The spare {spare.Name} replaces {silent.Name} when it has copied the data",
            _ => $"A spare replaces {silent.Name} in {PlacementReport.Text(seat.Remaining.Value)}, unless it returns. "
                + "To prevent that, run `etcdctl member pause-spares 1h`",
        };
        local.Findings.ReplacementDue = seat.Remaining;
        local.Findings.Report("replacement", [new Concern(ConcernKind.ReplacementPending, silent.Id, text)],
            _ => local.IsLeader && local.Cluster.Members.ContainsKey(silent.Id) && !local.IsConnected(silent.Id) && !IsPaused
                && (local.Options.Time.GetElapsedTime(since) < SpareList.Lifetime
                    || (isCopying && local.Cluster.Sorted.Any(each => each.IsLearner && local.IsConnected(each.Id)))));
    }
}
