using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Context;

/// <summary>
/// The spares (hosts that wait until the cluster needs another voter) that have recently offered themselves to this member, and
/// the hosts that an operator is draining. Spares and <c>member drain</c> repeat their requests, so the lists are kept only in
/// memory. Thread-safe.
/// </summary>
internal sealed class SpareList(MemberContext local)
{
    private const int MaxEntries = 100;

    /// <summary>
    /// How long a spare that is not a member stays listed after its last offer, and how long a drain counts as running after its
    /// last request. It is several times the pause between two offers.
    /// </summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_memory = TimeSpan.FromHours(1);

    private readonly List<(Spare Spare, long First, long Last)> _offers = [];
    private readonly Dictionary<string, long> _drains = [];
    private readonly Dictionary<string, long> _stalls = [];

    /// <summary>The spares whose peer URLs belong to no member of the cluster yet.</summary>
    public Spare[] All => [.. WithLearners.Where(spare => MemberOf(spare) is null)];

    /// <summary>
    /// All spares, including those that have become learners. Until a learner has copied the data, the list of members lacks its
    /// name and it makes no offers, so only its last offer identifies it.
    /// </summary>
    public Spare[] WithLearners
    {
        get
        {
            lock (_offers)
            {
                Prune();
                return [.. _offers.Select(each => Annotate(each.Spare, Time.GetElapsedTime(each.Last)))];
            }
        }
    }

    private TimeProvider Time => local.Options.Time;

    public ClusterMember? MemberOf(Spare spare) =>
        local.Cluster.Members.Values.FirstOrDefault(member => member.IsAtAnyOf(spare.PeerUrls));

    /// <summary>
    /// Records an offer, unless the spare is new and the list is full. Returns the time since the spare was first listed, or
    /// since its last offer that named an obstacle to joining if that came later.
    /// </summary>
    public TimeSpan Note(Spare spare)
    {
        lock (_offers)
        {
            Prune();

            // If the drain request is older than the host's uptime, the host has restarted since then instead of being destroyed,
            // so it may become a voter again. If "member drain" is still running, its next request records the drain anew.
            if (AgeOf(_drains, spare.Name)?.TotalMilliseconds > spare.UptimeMs)
            {
                _drains.Remove(spare.Name);
            }

            long now = Time.GetTimestamp();
            int index = _offers.FindIndex(each => each.Spare.PeerUrls.Equals(spare.PeerUrls));
            if (index >= 0)
            {
                _offers[index] = (spare, spare.Obstacle.Length > 0 ? now : _offers[index].First, now);
                return Time.GetElapsedTime(_offers[index].First);
            }

            if (_offers.Count < MaxEntries)
            {
                _offers.Add((spare, now, now));
            }

            return TimeSpan.Zero;
        }
    }

    /// <summary>
    /// Returns a copy of an offer with what this member has recorded in the last hour: an obstacle if the host was drained since
    /// its process started, and a doubt, unless it has one, if the host stalled while it was joining.
    /// </summary>
    /// <param name="age">The time since the offer.</param>
    public Spare Annotate(Spare offered, TimeSpan age = default)
    {
        Spare spare = offered.Clone();
        if (AgeOf(_drains, spare.Name) is { } drain && (drain - age).TotalMilliseconds <= spare.UptimeMs)
        {
            spare.Obstacle = PlacementReport.Drained;
        }

        if (spare.Doubt.Length == 0 && AgeOf(_stalls, spare.PeerUrls[0]) is not null)
        {
            spare.Doubt = "it stalled during its last attempt to join";
        }

        return spare;
    }

    public void NoteDrain(string name) => Remember(_drains, name);

    public void NoteStall(ClusterMember learner) => learner.PeerUrls.ToList().ForEach(url => Remember(_stalls, url));

    /// <summary>
    /// Whether a host's drain was requested within the given time, by default <see cref="Lifetime"/>. The drain command repeats
    /// its request as long as it runs.
    /// </summary>
    public bool IsDraining(string name, TimeSpan? within = null) => AgeOf(_drains, name) < (within ?? Lifetime);

    public bool WasDraining(string name) => AgeOf(_drains, name) is not null;

    private TimeSpan? AgeOf(Dictionary<string, long> times, string key)
    {
        lock (_offers)
        {
            return times.TryGetValue(key, out long at) && Time.GetElapsedTime(at) is var age && age < s_memory ? age : null;
        }
    }

    private void Remember(Dictionary<string, long> times, string key)
    {
        lock (_offers)
        {
            times[key] = Time.GetTimestamp();
            if (times.Count > MaxEntries)
            {
                times.Remove(times.MinBy(each => each.Value).Key);
            }
        }
    }

    private void Prune() => _offers.RemoveAll(each =>
        MemberOf(each.Spare) is { } member ? !member.IsLearner : Time.GetElapsedTime(each.Last) > Lifetime);
}
