using System.Collections.Concurrent;
using System.Diagnostics;

namespace Quorate.Replication.Queues;

/// <summary>Passes the times at which the commit index has risen from the member loop to the applier.</summary>
internal sealed class CommitTimes
{
    private readonly ConcurrentQueue<(ulong Index, long Timestamp)> _rises = new();
    private (ulong Index, long Timestamp) _taken;
    private ulong _noted;

    /// <summary>
    /// Records the current time if the commit index has risen. The member loop calls this before it hands the committed entries
    /// to the applier.
    /// </summary>
    public void Note(ulong committed)
    {
        if (committed > _noted)
        {
            _noted = committed;
            _rises.Enqueue((committed, Stopwatch.GetTimestamp()));
        }
    }

    /// <summary>
    /// Returns the <c>Stopwatch</c> timestamp at which the member loop noted that an entry was committed, and forgets the
    /// times of earlier entries. Only the applier may call it.
    /// </summary>
    public long Take(ulong index)
    {
        while (_taken.Index < index && _rises.TryDequeue(out (ulong, long) next))
        {
            _taken = next;
        }

        return _taken.Timestamp;
    }
}
