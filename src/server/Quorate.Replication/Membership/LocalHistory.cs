using Quorate.Server.Membership;

namespace Quorate.Replication.Membership;

/// <summary>
/// The history of the local member, which can only become more complete. Only the applier thread changes it; any thread may read
/// it.
/// </summary>
internal sealed class LocalHistory(HistoryFile file)
{
    private volatile History? _current = file.Read();

    /// <summary>Null if the member has none, as in a data directory from etcd.</summary>
    public History? Current => _current;

    public bool IsComplete => _current is { IsComplete: true };

    /// <summary>Completes the history if an entry, which is about to be applied, is the first to publish a member.</summary>
    public void ObservePublication(ClusterView before, ReadOnlySpan<byte> entry)
    {
        if (_current is { IsComplete: false } begun && before.Removed.Count == 0
            && !before.Members.Values.Any(member => member.HasPublished))
        {
            Learn(begun.Complete(entry));
        }
    }

    /// <summary>Stores a history if it says more than the present one, and does not contradict it.</summary>
    public void Learn(History history)
    {
        if (!IsComplete && history != _current && !History.Differ(_current, history))
        {
            file.Write(history);
            _current = history;
        }
    }
}
