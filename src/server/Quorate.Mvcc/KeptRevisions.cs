using System.Runtime.InteropServices;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// The revisions of the puts that a compaction keeps, sorted like the rows of the database. The alternative, looking up each
/// row's key, would miss the processor's cache at every level of a large index. The list takes 12 bytes per key. It consists of
/// sorted runs, which are merged while the compaction asks for one row after the other.
/// </summary>
/// <param name="at">The revision of the compaction.</param>
internal sealed class KeptRevisions(KeyIndex index, long at)
{
    /// <summary>The number of keys in one sorted run. Collecting and sorting them takes a few milliseconds.</summary>
    public const int KeysPerRun = 32 * 1024;

    private readonly PriorityQueue<ArraySegment<Place>, Place> _runs = new();
    private readonly List<Place> _run = [];
    private IEnumerator<FoundKey>? _keys = index.Walk([], null).GetEnumerator();

    /// <summary>
    /// Collects the kept revisions of the next keys of the index into one sorted run. Returns true once all keys are done, after
    /// which <c>Contains</c> may be called.
    /// </summary>
    public bool Collect()
    {
        for (int count = 0; _keys is not null && count < KeysPerRun;)
        {
            if (!_keys.MoveNext())
            {
                _keys = null;
            }
            else
            {
                if (_keys.Current.TryGet(at, out Revision kept))
                {
                    _run.Add(new Place(kept.Main, kept.Sub));
                }

                // For a key that was created after the compaction's revision, TryGet finds nothing and leaves kept.Main at 0. If
                // such keys counted towards the step, the walk might never end while a client creates keys quickly.
                count += kept.Main > 0 ? 1 : 0;
            }
        }

        if (_run.Count > 0)
        {
            _run.Sort();
            _runs.Enqueue(_run.ToArray(), _run[0]);
            _run.Clear();
        }

        return _keys is null;
    }

    /// <summary>Whether a row is kept. Call it after all keys were collected, with ascending revisions.</summary>
    public bool Contains(Revision row)
    {
        var wanted = new Place(row.Main, row.Sub);
        while (_runs.TryPeek(out ArraySegment<Place> run, out Place first))
        {
            if (first.CompareTo(wanted) >= 0)
            {
                return first == wanted;
            }

            _ = run.Count > 1 ? _runs.DequeueEnqueue(run[1..], run[1]) : _runs.Dequeue();
        }

        return false;
    }

    [StructLayout(LayoutKind.Sequential, Pack = sizeof(int))]
    private readonly record struct Place(long Main, int Sub) : IComparable<Place>
    {
        public int CompareTo(Place other) => Main != other.Main ? Main.CompareTo(other.Main) : Sub.CompareTo(other.Sub);
    }
}
