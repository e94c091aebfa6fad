namespace Quorate.Server.Membership;

/// <summary>The history of the local member. It can only become more complete. Thread-safe.</summary>
internal sealed class LocalHistory(HistoryFile file)
{
    private readonly Lock _writing = new();
    private volatile History? _current = file.Read().History;

    /// <summary>Null if the member has none, as in a data directory from etcd.</summary>
    public History? Current => _current;

    /// <summary>Whether there is nothing more to learn.</summary>
    public bool IsComplete => _current is { IsComplete: true };

    /// <summary>Stores a history if it says more than the present one, and does not contradict it.</summary>
    public void Learn(History? history)
    {
        lock (_writing)
        {
            if (history is not null && !IsComplete && history != _current && !History.Differ(_current, history))
            {
                file.Write(history);
                _current = history;
            }
        }
    }

    /// <summary>Forbids the member to start again.</summary>
    public void RecordConflict(string conflict)
    {
        lock (_writing)
        {
            file.Write(_current, conflict);
        }
    }
}
