using Quorate.Protocol.Verdicts;

namespace Quorate.Replication;

/// <summary>The spares that have lately offered themselves to this member, and are no members yet. Thread-safe.</summary>
internal sealed class SpareList(MemberContext local)
{
    private const int MaxSpares = 100;

    /// <summary>Several times the pause between two offers.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(15);

    private readonly List<(Spare Spare, long First, long Last)> _offers = [];

    public Spare[] All
    {
        get
        {
            lock (_offers)
            {
                Prune();
                return [.. _offers.Select(each => each.Spare)];
            }
        }
    }

    /// <summary>Records an offer. Returns how long the spare has been waiting.</summary>
    public TimeSpan Note(Spare spare)
    {
        lock (_offers)
        {
            Prune();
            long now = local.Options.Time.GetTimestamp();
            int index = _offers.FindIndex(each => each.Spare.PeerUrls.Equals(spare.PeerUrls));
            if (index >= 0)
            {
                _offers[index] = (spare, _offers[index].First, now);
                return local.Options.Time.GetElapsedTime(_offers[index].First);
            }

            if (_offers.Count < MaxSpares)
            {
                _offers.Add((spare, now, now));
            }

            return TimeSpan.Zero;
        }
    }

    private void Prune() => _offers.RemoveAll(each => local.Options.Time.GetElapsedTime(each.Last) > Lifetime
        || local.Cluster.Sorted.Any(member => member.PeerUrls.Intersect(each.Spare.PeerUrls).Any()));
}
