using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Histories;
using Quorate.Simulation.Time;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// The reference history of the key-value store. The first machine that applies a revision records its changes here. All other
/// machines, and every WAL replay after a crash, must produce the same changes (invariants N5 and N16 in spec 08 §20.4).
/// </summary>
internal sealed class Truth(Scheduler scheduler)
{
    private readonly SortedDictionary<long, Revision> _revisions = [];

    /// <summary>Is raised once for each revision, when the first machine applies it.</summary>
    public event Action<long, IReadOnlyList<Change>>? Advanced;

    public long Last { get; private set; } = 1;

    /// <summary>The revision at which the cluster began. Earlier ones cannot be watched.</summary>
    public long First { get; private set; } = 1;

    public int Count => _revisions.Count;

    /// <summary>All puts and deletions of keys, in the order of their revisions.</summary>
    public IEnumerable<StoredChange> Changes => _revisions.SelectMany(pair =>
        pair.Value.Changes.Select(change => new StoredChange(pair.Key, change.Key, change.Value)));

    /// <summary>Sets the revision at which a restored or aged cluster begins, and the keys that it has.</summary>
    public void ContinueFrom(long revision, params IEnumerable<KeyValue> pairs)
    {
        First = Last = revision;
        foreach (KeyValue pair in pairs)
        {
            _revisions[pair.ModRevision] =
                new Revision(-1, TimeSpan.Zero, [new Item(pair.Key.ToStringUtf8(), pair.Value.ToStringUtf8(), "")]);
        }
    }

    /// <summary>
    /// Records a revision's changes when the first machine applies it. For later machines, checks that the changes match.
    /// </summary>
    public void Applied(int machine, long revision, IReadOnlyList<Change> changes)
    {
        Item[] items = [.. changes.Select(change => new Item(
            Text(change.Key),
            change.Row is null ? null : KeyValue.Parser.ParseFrom(change.Row).Value.ToStringUtf8(),
            change.Row is null ? "" : Convert.ToHexString(change.Row)))];
        if (_revisions.TryGetValue(revision, out Revision? first))
        {
            Expect(first.Changes.SequenceEqual(items),
                $"machine {machine} has another revision {revision} than machine {first.Machine}: "
                + $"{Describe(items)} and {Describe(first.Changes)}");
            return;
        }

        Expect(revision == Last + 1, $"machine {machine} went on with revision {revision} after {Last}");
        _revisions[revision] = new Revision(machine, scheduler.Now, items);
        Last = revision;
        Advanced?.Invoke(revision, changes);
    }

    /// <summary>The virtual time at which a revision was first applied.</summary>
    public TimeSpan TimeOf(long revision) => _revisions.TryGetValue(revision, out Revision? known) ? known.Time : TimeSpan.Zero;

    /// <summary>The events of a revision that a watch on all keys must receive, in order.</summary>
    public IReadOnlyList<(string Key, string? Value)> EventsOf(long revision) =>
        _revisions.TryGetValue(revision, out Revision? known) ? [.. known.Changes.Select(item => (item.Key, item.Value))] : [];

    /// <summary>The keys and their values after a revision.</summary>
    public Dictionary<string, string> StateAt(long revision)
    {
        var state = new Dictionary<string, string>();
        foreach (StoredChange change in Changes.TakeWhile(change => change.Revision <= revision))
        {
            if (change.Value is null)
            {
                state.Remove(change.Key);
            }
            else
            {
                state[change.Key] = change.Value;
            }
        }

        return state;
    }

    public static void Expect(bool condition, string message)
    {
        if (!condition)
        {
            throw new SimulationFailure(message);
        }
    }

    private static string Describe(IEnumerable<Item> items) =>
        string.Join(", ", items.Select(item => $"{item.Key}={item.Value}"));

    private static string Text(byte[] bytes) => ByteString.CopyFrom(bytes).ToStringUtf8();

    private sealed record Revision(int Machine, TimeSpan Time, Item[] Changes);

    private sealed record Item(string Key, string? Value, string Row);
}
