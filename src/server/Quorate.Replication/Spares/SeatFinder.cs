using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Spares;

/// <summary>
/// Decides on the leader whether a spare may take a seat, which is the position of one voter, and whose seat. It uses one list of
/// members and the reports of its voters.
/// </summary>
/// <param name="reportOf">
/// Returns the report of the peer with a given id; null if that peer has not responded, or runs Go etcd.
/// </param>
internal sealed class SeatFinder(MemberContext local, ClusterView view, Func<ulong, ContactListResponse?> reportOf,
    bool isPaused)
{
    /// <summary>
    /// A voter that falls silent while it is being drained may be replaced after this time, if that is shorter than the spare's
    /// usual wait for a dead voter.
    /// </summary>
    private static readonly TimeSpan s_drainPatience = TimeSpan.FromSeconds(5);

    private readonly ClusterMember[] _voters = view.Voters;

    public static TimeSpan PatienceOf(Spare spare) =>
        spare.ReplaceDeadAfterMs > 0 ? TimeSpan.FromMilliseconds(spare.ReplaceDeadAfterMs) : TimeSpan.MaxValue;

    public TimeSpan PatienceWith(ClusterMember voter, Spare spare) =>
        IsUrgent(voter) && s_drainPatience < PatienceOf(spare) ? s_drainPatience : PatienceOf(spare);

    /// <summary>
    /// Looks for a seat that a spare can take. In order of preference, that is a vacant seat, or the seat of a voter that is
    /// silent, is being drained, or is in a zone with too many voters.
    /// </summary>
    /// <param name="learner">
    /// The spare's member id, or 0 if it has none yet. A learner can succeed only the running voter that it was added for.
    /// </param>
    public SeatDecision Find(Spare spare, ulong learner = 0)
    {
        if (spare.Obstacle.Length > 0 || SeatHandover.FindOpen(view) is not null)
        {
            return new SeatDecision(IsFree: false,
                spare.Obstacle.Length > 0 ? spare.Obstacle : "another seat is being handed over");
        }

        // While the operator has paused the spares, they fill no vacancy and replace no silent voter. The exception is a silent
        // voter that is being drained (IsUrgent), because its host is going to be destroyed anyway.
        SeatDecision empty = FindEmpty(spare);
        if (isPaused && (empty.Silent is null || !IsUrgent(empty.Silent)))
        {
            empty = new SeatDecision(IsFree: false, "the spares are paused");
        }

        if (empty.IsFree || _voters.Any(voter => voter.Name == spare.Name))
        {
            return empty;
        }

        ClusterMember[] running = [.. _voters.Where(voter => !IsSilent(voter))
            .Where(voter => learner == 0 || SeatHandover.PredecessorOf(view, learner)?.Id == voter.Id)
            .OrderBy(voter => (ZoneOf(voter) != spare.Zone, voter.Id == local.Id, reportOf(voter.Id)?.LeaderPriority))];
        if (Array.Find(running, IsDraining) is { } drained)
        {
            return new SeatDecision(IsFree: true, $"{drained.Label} was drained") { Leaving = drained };
        }

        // Move a seat only from a zone that has at least two voters more than the spare's zone. Each move then makes the zones
        // more even, so seats cannot move back and forth.
        bool maySpread = !isPaused && spare is { ReplaceDeadAfterMs: > 0, Zone.Length: > 0, Doubt: "" }
            && _voters.Length == spare.Voters
            && _voters.All(voter => local.IsConnected(voter.Id) && ZoneOf(voter).Length > 0 && !IsDraining(voter));
        return maySpread && running.Where(CanWaitAsSpare).MaxBy(voter => CountIn(ZoneOf(voter))) is { } crowded
            && CountIn(ZoneOf(crowded)) > CountIn(spare.Zone) + 1
            ? new(IsFree: true, $"zone {ZoneOf(crowded)} had too many voters") { Leaving = crowded, IsForSpread = true }
            : empty;
    }

    /// <summary>
    /// Ranks a spare that could take a seat; the lowest rank goes first. <c>IsDoubted</c> puts a spare last if it may fail to
    /// copy the database. <c>Crowd</c> is the number of connected voters that would remain in the spare's zone, or in any zone if
    /// the spare has none.
    /// </summary>
    public (bool IsDoubted, int Crowd) RankOf(Spare spare, SeatDecision seat) => (spare.Doubt.Length > 0, _voters.Count(voter =>
        local.IsConnected(voter.Id) && voter.Id != seat.Leaving?.Id && ZoneOf(voter) is { Length: > 0 } zone
        && (zone == spare.Zone || spare.Zone.Length == 0)));

    /// <summary>
    /// Returns a running voter that would remain after a learner's handover, and has no link to that learner. The two could not
    /// form a majority without the leader, so the handover would lower the failure tolerance. Returns null if there is no such
    /// voter, or if the learner was not added to succeed a running voter.
    /// </summary>
    public ClusterMember? FindCutOff(ClusterMember learner)
    {
        if (SeatHandover.PredecessorOf(view, learner.Id) is not { } leaving)
        {
            return null;
        }

        // Go etcd does not report its links. So for a voter without a report, look for the link in the learner's report.
        return Array.Find(_voters, voter => voter.Id != leaving.Id && voter.Id != local.Id && (reportOf(voter.Id) is { } report
            ? !HasLink(report, learner)
            : local.IsConnected(voter.Id) && !HasLink(local.PeerReports.ReportOf(learner.Id), voter)));
    }

    private static bool HasLink(ContactListResponse? report, ClusterMember peer) =>
        report is not null && report.Contacts.Any(contact => contact.MemberId == peer.Id && contact.IsConnected);

    private SeatDecision FindEmpty(Spare spare)
    {
        // If a voter has the spare's name, the spare may take only that voter's seat, so that no two members get the same name.
        ClusterMember? namesake = Array.Find(_voters, voter => voter.Name == spare.Name);
        if (namesake is null && _voters.Length < spare.Voters
            && QuorumChangeRules.CheckAdd(view, isLearner: false, local.IsConnected) is null)
        {
            return new SeatDecision(IsFree: true, $"the cluster had {_voters.Length} of {spare.Voters} voters");
        }

        ClusterMember silent = namesake
            ?? _voters.MaxBy(voter => (IsSilent(voter) && IsUrgent(voter), SilenceOf(voter), local.Silence.Of(voter.Id)))!;
        TimeSpan patience = PatienceWith(silent, spare);
        if (!IsSilent(silent) || patience == TimeSpan.MaxValue)
        {
            return new SeatDecision(IsFree: false,
                namesake is null ? $"the cluster has {_voters.Length} voters" : $"{namesake.Label} has the same name");
        }

        return SilenceOf(silent) switch
        {
            _ when _voters.Length > spare.Voters => new SeatDecision(IsFree: false,
                $"the cluster has more than {spare.Voters} voters, and only an operator shrinks it", silent),
            null => new SeatDecision(IsFree: false,
                $"no majority confirms that {silent.Label} is silent: the others do not respond, or "
                + "run Go etcd, which cannot tell", silent),
            { } silence => new SeatDecision(silence >= patience,
                $"{silent.Label} was silent for {PlacementReport.Text(silence)}", silent)
            {
                Remaining = silence < patience ? patience - silence : TimeSpan.Zero,
            },
        };
    }

    /// <summary>
    /// Whether the leader has not heard from a voter for more than half an election timeout. Shorter gaps do not count, because a
    /// voter that can call the leader but cannot be called seems disconnected between its messages.
    /// </summary>
    private bool IsSilent(ClusterMember voter) => local.Silence.Of(voter.Id) > local.Options.ElectionTimeout / 2;

    private bool IsDraining(ClusterMember voter) => local.Spares.IsDraining(voter.Name);

    /// <summary>
    /// Whether this voter's drain was requested in the last four seconds; the drain command repeats its request while it runs.
    /// That is shorter than the five seconds of silence after which such a voter is replaced, so only a request made during the
    /// silence can lead to this early replacement. A host that reboots after its drain command has failed therefore keeps its
    /// seat.
    /// </summary>
    private bool IsUrgent(ClusterMember voter) => local.Spares.IsDraining(voter.Name, within: s_drainPatience * 0.8);

    /// <summary>
    /// Whether a voter keeps running as a spare after it has lost its seat. Voters that cannot do so exit, so they are not moved
    /// merely to even out the zones.
    /// </summary>
    private bool CanWaitAsSpare(ClusterMember voter) => voter.Id == local.Id
        ? local.Options is { CanBeSpare: true, IsEmbedded: false } : reportOf(voter.Id) is { CanBeSpare: true };

    private string ZoneOf(ClusterMember voter) => voter.Id == local.Id ? local.Options.Zone : reportOf(voter.Id)?.Zone ?? "";

    private int CountIn(string zone) => _voters.Count(voter => ZoneOf(voter) == zone);

    /// <summary>
    /// Returns the time for which a majority that includes the leader has not heard from a voter; null if too few voters report
    /// how long it has been silent.
    /// </summary>
    private TimeSpan? SilenceOf(ClusterMember silent)
    {
        TimeSpan own = local.Silence.Of(silent.Id);
        return _voters.Where(voter => voter.Id != local.Id).SelectMany(voter => reportOf(voter.Id)?.Contacts ?? [])
            .Where(contact => contact.MemberId == silent.Id && contact.HasQuorumSilenceMs)
            .Select(contact => (TimeSpan?)TimeSpan.FromMilliseconds(Math.Min(contact.QuorumSilenceMs, own.TotalMilliseconds)))
            .Append(own).OrderDescending().ElementAtOrDefault(Majority.Of(_voters.Length) - 1);
    }
}
