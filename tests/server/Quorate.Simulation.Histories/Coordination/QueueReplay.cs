namespace Quorate.Simulation.Histories.Coordination;

/// <summary>Computes from the store's history what really happened in the queue of one lock or election.</summary>
internal sealed class QueueReplay
{
    public const long Never = long.MaxValue;

    public QueueReplay(string name, IEnumerable<StoredChange> changes)
    {
        List<Place> queue = [];
        foreach (IGrouping<long, StoredChange> revision in changes
            .Where(change => change.Key.StartsWith(name + "/", StringComparison.Ordinal)).GroupBy(change => change.Revision))
        {
            foreach (StoredChange change in revision)
            {
                Apply(change, queue);
            }

            if (queue is [var first, ..] && Leaders.LastOrDefault().Value != first.Writes[^1])
            {
                first.HoldsFrom = Math.Min(first.HoldsFrom, revision.Key);
                Leaders.Add((revision.Key, first.Writes[^1]));
            }
        }
    }

    public List<Place> Places { get; } = [];

    /// <summary>Each leader and each of its proclamations, with the revision from which it was current.</summary>
    public List<(long Since, StoredChange Value)> Leaders { get; } = [];

    public Place? Find(string key, long revision) =>
        Places.Find(place => place.Key == key && place.Created <= revision && revision < place.Deleted);

    private void Apply(StoredChange change, List<Place> queue)
    {
        if (queue.Find(place => place.Key == change.Key) is not { } known)
        {
            Places.Add(new Place(change));
            queue.Add(Places[^1]);
        }
        else if (change.Value is null)
        {
            known.Deleted = change.Revision;
            queue.Remove(known);
        }
        else
        {
            known.Writes.Add(change);
        }
    }

    /// <summary>The life of a key from its creation to its deletion, in revisions.</summary>
    public sealed class Place(StoredChange creation)
    {
        public List<StoredChange> Writes { get; } = [creation];

        public string Key => Writes[0].Key;

        public long Created => Writes[0].Revision;

        public long HoldsFrom { get; set; } = Never;

        public long Deleted { get; set; } = Never;
    }
}
