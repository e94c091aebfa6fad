using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;

namespace Quorate.Replication.Spares;

/// <summary>Decides on the leader whether a spare is needed, from one list of members and the reports of its voters.</summary>
/// <param name="reportOf">Returns null for a peer that has not responded, or runs Go etcd.</param>
internal sealed class PlaceFinder(MemberContext local, ClusterView view, Func<ulong, ContactListResponse?> reportOf)
{
    private readonly ClusterMember[] _voters = view.Voters;

    public static TimeSpan PatienceOf(Spare spare) =>
        spare.ReplaceDeadAfterMs > 0 ? TimeSpan.FromMilliseconds(spare.ReplaceDeadAfterMs) : TimeSpan.MaxValue;

    public Place Find(Spare spare)
    {
        // Two members must not end up with one name.
        ClusterMember? namesake = Array.Find(_voters, voter => voter.Name == spare.Name);
        if (namesake is null && _voters.Length < spare.Voters
            && QuorumRules.CheckAdd(view, isLearner: false, local.IsConnected) is null)
        {
            return new Place(IsFree: true, $"the cluster had {_voters.Length} of {spare.Voters} voters");
        }

        ClusterMember silent = namesake ?? _voters.MaxBy(voter => (SilenceOf(voter), local.Silence.Of(voter.Id)))!;
        if (local.Silence.Of(silent.Id) == TimeSpan.Zero || spare.ReplaceDeadAfterMs <= 0)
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
            { } silence => new Place(silence >= PatienceOf(spare), $"{silent.Label} was silent for {Placement.Text(silence)}",
                silent)
            {
                Remaining = silence < PatienceOf(spare) ? PatienceOf(spare) - silence : TimeSpan.Zero,
            },
        };
    }

    /// <summary>Counts the connected voters that may share the zone of a spare. The spare with the fewest goes first.</summary>
    public int CrowdOf(Spare spare) => _voters.Count(voter => local.IsConnected(voter.Id)
        && (voter.Id == local.Id ? local.Options.Zone : reportOf(voter.Id)?.Zone) is { Length: > 0 } zone
        && (zone == spare.Zone || spare.Zone.Length == 0));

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
