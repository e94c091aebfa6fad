using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;

namespace Quorate.Replication.Spares;

/// <summary>Decides on the leader whether a spare is needed, from one list of members and the reports of its voters.</summary>
/// <param name="reportOf">Returns null for a peer that has not responded, or runs Go etcd.</param>
internal sealed class PlaceFinder(MemberContext local, ClusterView view, Func<ulong, ContactListResponse?> reportOf,
    bool isPaused)
{
    /// <summary>A draining voter that is silent for this long is replaced as a dead one is.</summary>
    private static readonly TimeSpan s_drainPatience = TimeSpan.FromSeconds(5);

    private readonly ClusterMember[] _voters = view.Voters;

    public static TimeSpan PatienceOf(Spare spare) =>
        spare.ReplaceDeadAfterMs > 0 ? TimeSpan.FromMilliseconds(spare.ReplaceDeadAfterMs) : TimeSpan.MaxValue;

    public TimeSpan PatienceWith(ClusterMember voter, Spare spare) =>
        IsUrgent(voter) && s_drainPatience < PatienceOf(spare) ? s_drainPatience : PatienceOf(spare);

    /// <summary>A place is free because it is vacant, or its voter is silent, draining or badly placed, in this order.</summary>
    /// <param name="learner">The id of the spare, or 0. It can succeed only the running voter that it was added for.</param>
    public Place Find(Spare spare, ulong learner = 0)
    {
        if (spare.Obstacle.Length > 0 || Succession.FindOpen(view) is not null)
        {
            return new Place(IsFree: false, spare.Obstacle.Length > 0 ? spare.Obstacle : "another seat is being handed over");
        }

        // A pause does not hold up a drain, because that host is going to be destroyed anyway.
        Place empty = FindEmpty(spare);
        empty = isPaused && (empty.Silent is null || !IsUrgent(empty.Silent))
            ? new Place(IsFree: false, "the spares are paused") : empty;
        if (empty.IsFree || _voters.Any(voter => voter.Name == spare.Name))
        {
            return empty;
        }

        ClusterMember[] running = [.. _voters.Where(voter => !IsSilent(voter))
            .Where(voter => learner == 0 || Succession.PredecessorOf(view, learner)?.Id == voter.Id)
            .OrderBy(voter => (ZoneOf(voter) != spare.Zone, voter.Id == local.Id, reportOf(voter.Id)?.LeaderPriority))];
        if (Array.Find(running, IsDraining) is { } drained)
        {
            return new Place(IsFree: true, $"{drained.Label} was drained") { Leaving = drained };
        }

        // Each such move makes the zones more even, so the moves end.
        bool maySpread = !isPaused && spare is { ReplaceDeadAfterMs: > 0, Zone.Length: > 0, Doubt: "" }
            && _voters.Length == spare.Voters
            && _voters.All(voter => local.IsConnected(voter.Id) && ZoneOf(voter).Length > 0 && !IsDraining(voter));
        return maySpread && running.Where(CanWaitAsSpare).MaxBy(voter => CountIn(ZoneOf(voter))) is { } crowded
            && CountIn(ZoneOf(crowded)) > CountIn(spare.Zone) + 1
            ? new Place(IsFree: true, $"zone {ZoneOf(crowded)} had too many voters") { Leaving = crowded, IsForSpread = true }
            : empty;
    }

    /// <summary>
    /// The spare with the lowest rank goes first. The crowd is the number of remaining voters that may share its zone.
    /// </summary>
    public (bool IsDoubted, int Crowd) RankOf(Spare spare, Place place) => (spare.Doubt.Length > 0, _voters.Count(voter =>
        local.IsConnected(voter.Id) && voter.Id != place.Leaving?.Id && ZoneOf(voter) is { Length: > 0 } zone
        && (zone == spare.Zone || spare.Zone.Length == 0)));

    /// <summary>Returns a voter that stays, and has no link to the learner. The cluster would then depend on a third.</summary>
    public ClusterMember? FindCutOff(ulong learner, ClusterMember leaving) => Array.Find(_voters, voter => voter.Id != leaving.Id
        && reportOf(voter.Id) is { } report && !report.Contacts.Any(each => each.MemberId == learner && each.IsConnected));

    private Place FindEmpty(Spare spare)
    {
        // Two members must not end up with one name.
        ClusterMember? namesake = Array.Find(_voters, voter => voter.Name == spare.Name);
        if (namesake is null && _voters.Length < spare.Voters
            && QuorumRules.CheckAdd(view, isLearner: false, local.IsConnected) is null)
        {
            return new Place(IsFree: true, $"the cluster had {_voters.Length} of {spare.Voters} voters");
        }

        ClusterMember silent = namesake
            ?? _voters.MaxBy(voter => (IsSilent(voter) && IsUrgent(voter), SilenceOf(voter), local.Silence.Of(voter.Id)))!;
        TimeSpan patience = PatienceWith(silent, spare);
        if (!IsSilent(silent) || patience == TimeSpan.MaxValue)
        {
            return new Place(IsFree: false,
                namesake is null ? $"the cluster has {_voters.Length} voters" : $"{namesake.Label} has the same name");
        }

        return SilenceOf(silent) switch
        {
            _ when _voters.Length > spare.Voters => new Place(IsFree: false,
                $"the cluster has more than {spare.Voters} voters, and only an operator shrinks it", silent),
            null => new Place(IsFree: false, $"no majority confirms that {silent.Label} is silent: the others do not respond, or "
                + "run Go etcd or Quorate before 0.5.0, which cannot tell", silent),
            { } silence => new Place(silence >= patience, $"{silent.Label} was silent for {Placement.Text(silence)}", silent)
            {
                Remaining = silence < patience ? patience - silence : TimeSpan.Zero,
            },
        };
    }

    /// <summary>A voter that can only call, and not be called, has short gaps between its messages.</summary>
    private bool IsSilent(ClusterMember voter) => local.Silence.Of(voter.Id) > local.Options.ElectionTimeout / 2;

    private bool IsDraining(ClusterMember voter) => local.Spares.IsDraining(voter.Name);

    /// <summary>The caller must have asked during the silence. A host that reboots after a failed drain keeps its seat.</summary>
    private bool IsUrgent(ClusterMember voter) => local.Spares.IsDraining(voter.Name, within: s_drainPatience * 0.8);

    /// <summary>Any other voter would exit after a move that nobody has asked for.</summary>
    private bool CanWaitAsSpare(ClusterMember voter) => voter.Id == local.Id
        ? local.Options is { CanBeSpare: true, IsEmbedded: false } : reportOf(voter.Id) is { CanBeSpare: true };

    private string ZoneOf(ClusterMember voter) => voter.Id == local.Id ? local.Options.Zone : reportOf(voter.Id)?.Zone ?? "";

    private int CountIn(string zone) => _voters.Count(voter => ZoneOf(voter) == zone);

    /// <summary>For how long a majority with the leader has not heard from a voter; null if too few can tell.</summary>
    private TimeSpan? SilenceOf(ClusterMember silent)
    {
        TimeSpan own = local.Silence.Of(silent.Id);
        return _voters.Where(voter => voter.Id != local.Id).SelectMany(voter => reportOf(voter.Id)?.Contacts ?? [])
            .Where(contact => contact.MemberId == silent.Id && contact.HasQuorumSilenceMs)
            .Select(contact => (TimeSpan?)TimeSpan.FromMilliseconds(Math.Min(contact.QuorumSilenceMs, own.TotalMilliseconds)))
            .Append(own).OrderDescending().ElementAtOrDefault(Majority.Of(_voters.Length) - 1);
    }
}
