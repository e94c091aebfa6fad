using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Replication.Requests;
using Quorate.Server.Membership;
using Outcome = Quorate.Protocol.Verdicts.SpareOfferResponse.Types.Outcome;

namespace Quorate.Replication.Spares;

/// <summary>
/// Responds to the offers of spares. The leader changes the members only during an offer, so nothing happens while the spares are
/// stopped. It keeps no plan: each step follows from the list of members, and is proposed only while that list is current.
/// </summary>
internal sealed class SpareOffers(MemberContext local, Proposer proposer, ReadBarrier reads, MembershipRequests members)
{
    /// <summary>A spare in a zone that has a voter gives the others this long to offer themselves.</summary>
    private static readonly TimeSpan s_headStart = TimeSpan.FromSeconds(4);

    private readonly PromotionCheck _promotion = new(local, reads);
    private int _isBusy;

    /// <summary>It cannot be cancelled, so that a promotion follows its removal also if the spare has hung up.</summary>
    public async Task<SpareOfferResponse> TakeAsync(SpareOfferRequest offer)
    {
        TimeSpan waited = local.Spares.Note(offer.Spare);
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
            return await DecideAsync(offer, waited).ConfigureAwait(false);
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

    private async Task<SpareOfferResponse> DecideAsync(SpareOfferRequest offer, TimeSpan waited)
    {
        (ClusterView view, Spare spare) = (local.Cluster, offer.Spare);
        ClusterMember? learner = view.Sorted.FirstOrDefault(member => member.PeerUrls.Intersect(spare.PeerUrls).Any());
        if ((learner?.Id ?? 0) != offer.LearnerId || learner is { IsLearner: false })
        {
            return Wait("the members have changed");
        }

        (PlaceFinder finder, Place place) = await FindPlaceAsync(view, spare).ConfigureAwait(false);
        Announce(place, spare, isCopying: learner is not null);
        if (!place.IsFree && (learner is null || !offer.Withdraws))
        {
            return new SpareOfferResponse { Outcome = Outcome.NoPlace, Reason = place.Reason };
        }

        if (learner is not null)
        {
            await (place.IsFree ? SeatAsync(view, learner, spare, place)
                : RemoveAsync(view, learner, $"it is not needed: {place.Reason}", () => true)).ConfigureAwait(false);
        }
        else if (FindBetter(finder, spare, waited) is { } better)
        {
            return Wait(better);
        }
        else if (await MakeRoomAsync(view, spare).ConfigureAwait(false) is { } obstacle)
        {
            Announce(place with { Reason = obstacle, Remaining = null }, spare, isCopying: false);
            local.Findings.Report("vacancy", place.Silent is not null || waited < SpareList.Lifetime ? []
                : [new Concern(ConcernKind.JoinWaits, 0, $"Spares wait to fill a vacancy, because {obstacle}")],
                _ => local.IsLeader && ReferenceEquals(local.Cluster, view) && local.Spares.All.Length > 0);
            return Wait(obstacle);
        }
        else
        {
            ClusterMember added = members.NewMember([.. spare.PeerUrls], isLearner: true);
            await ProposeAsync(view, ConfChangeType.AddLearnerNode, added.Id, added.ToJson(), () => true).ConfigureAwait(false);
            local.Changes.Record("MemberAdd", $"added {spare.Name} as a learner, because {place.Reason}");
            Announce(place, spare, isCopying: true);
        }

        return new SpareOfferResponse { Outcome = Outcome.Changed, Reason = place.Reason };
    }

    /// <summary>The last reports show that there is no place. That there is one, only fresh reports show.</summary>
    private async Task<(PlaceFinder, Place)> FindPlaceAsync(ClusterView view, Spare spare)
    {
        var finder = new PlaceFinder(local, view, local.PeerReports.ReportOf);
        if (finder.Find(spare) is { IsFree: false } none)
        {
            return (finder, none);
        }

        PeerAnswer[] answers = [.. (await local.AskOthersAsync(view.Voters, local.Ending).ConfigureAwait(false))
            .Where(answer => answer.IsOurs)];
        finder = new PlaceFinder(local, view, id => Array.Find(answers, answer => answer.Member.Id == id)?.Cluster!.Report);
        Place place = finder.Find(spare);
        return (finder, answers.Any(answer => answer.Member == place.Silent)
            ? new Place(IsFree: false, $"{place.Silent!.Label} responds at its peer URL", place.Silent) : place);
    }

    /// <summary>Returns why another spare goes first; null if none does.</summary>
    private string? FindBetter(PlaceFinder finder, Spare spare, TimeSpan waited) =>
        Array.Find(local.Spares.All, other => finder.CrowdOf(other) < finder.CrowdOf(spare) && finder.Find(other).IsFree) switch
        {
            { } better => $"{better.Name} spreads the voters better",
            _ when finder.CrowdOf(spare) > 0 && waited < s_headStart => "a spare in another zone may still offer itself",
            _ => null,
        };

    /// <summary>Returns why no learner can be added now; null if one can. It removes a dead one that is in the way.</summary>
    private async Task<string?> MakeRoomAsync(ClusterView view, Spare spare)
    {
        ClusterMember[] learners = [.. view.Sorted.Where(member => member.IsLearner)];
        bool IsDead(ClusterMember learner) => local.Silence.Of(learner.Id) >= PlaceFinder.PatienceOf(spare);
        bool isFull = learners.Length >= Math.Max(local.Options.MaxLearners, 1);
        if (isFull && Array.Find(learners, IsDead) is { } dead)
        {
            string silence = Placement.Text(local.Silence.Of(dead.Id));
            await RemoveAsync(view, dead, $"it was silent for {silence}, and kept spares out", () => IsDead(dead))
                .ConfigureAwait(false);
            return "a dead learner was in the way";
        }

        if (Array.Find(learners, learner => !IsDead(learner) && MayBeJoining(learner)) is { } joining)
        {
            return $"{joining.Label} is joining first";
        }

        return isFull ? "the learners use up --max-learners; remove one, or raise it on all members"
            : PromotionCheck.CheckNoneDisputed(view)?.Message;
    }

    /// <summary>A learner that runs Quorate and has not reported yet may be a spare.</summary>
    private bool MayBeJoining(ClusterMember learner) => !local.IsConnected(learner.Id)
        ? local.Silence.Of(learner.Id) < SpareList.Lifetime
        : !learner.HasPublished
            || (local.PeerReports.ReportOf(learner.Id)?.IsSpare ?? local.Transport.HonoursProposalTerms(learner.Id));

    /// <summary>
    /// Gives a learner its place. The removal comes first: with one voter more, the quorum would depend on the newcomer.
    /// </summary>
    private async Task SeatAsync(ClusterView view, ClusterMember learner, Spare spare, Place place)
    {
        if (await _promotion.FindRefusalAsync(learner.Id, local.Ending).ConfigureAwait(false) is { } notReady)
        {
            throw notReady;
        }

        if (place.Silent is { } dead)
        {
            await RemoveAsync(view, dead, $"it was silent for {Placement.Text(local.Silence.Of(dead.Id))}",
                () => local.Silence.Of(dead.Id) >= PlaceFinder.PatienceOf(spare) && local.IsConnected(learner.Id))
                .ConfigureAwait(false);
            view = local.Cluster;
        }

        byte[] promotion = new ClusterMember(learner.Id, [], "", [], false).ToJson(isPromotion: true);
        await ProposeAsync(view, ConfChangeType.AddNode, learner.Id, promotion, () => view.Voters.Length < spare.Voters)
            .ConfigureAwait(false);
        local.Changes.Record("MemberPromote", $"promoted {spare.Name}, because {place.Reason}");
    }

    private async Task RemoveAsync(ClusterView view, ClusterMember member, string reason, Func<bool> holds)
    {
        await ProposeAsync(view, ConfChangeType.RemoveNode, member.Id, default, holds).ConfigureAwait(false);
        local.Changes.Record("MemberRemove", $"removed {member.Label}, because {reason}");
    }

    private Task ProposeAsync(ClusterView view, ConfChangeType type, ulong id, ReadOnlyMemory<byte> context, Func<bool> holds) =>
        proposer.ProposeChangeAsync(type, id, context, local.Ending, () => ReferenceEquals(local.Cluster, view) && holds());

    /// <summary>Shows a pending replacement in status, for as long as a spare is there to make it.</summary>
    private void Announce(Place place, Spare spare, bool isCopying)
    {
        long since = local.Options.Time.GetTimestamp();
        if (place.Silent is not { } silent)
        {
            return;
        }

        string text = place switch
        {
            { Remaining: null } => $"The spare {spare.Name} waits to replace {silent.Name}, because {place.Reason}",
            { IsFree: true } when isCopying => $"The spare {spare.Name} replaces {silent.Name} when it has copied the data",
            _ => $"A spare replaces {silent.Name} in {Placement.Text(place.Remaining.Value)}, unless it returns. To prevent "
                + "that, stop all spares",
        };
        local.Findings.ReplacementDue = place.Remaining;
        local.Findings.Report("replacement", [new Concern(ConcernKind.ReplacementPending, silent.Id, text)],
            _ => local.IsLeader && local.Cluster.Members.ContainsKey(silent.Id) && !local.IsConnected(silent.Id)
                && (local.Options.Time.GetElapsedTime(since) < SpareList.Lifetime
                    || (isCopying && local.Cluster.Sorted.Any(each => each.IsLearner && local.IsConnected(each.Id)))));
    }
}
