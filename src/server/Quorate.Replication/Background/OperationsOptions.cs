using Quorate.Replication.Background.Compaction;

namespace Quorate.Replication.Background;

/// <summary>Settings of a member's background tasks.</summary>
internal sealed record OperationsOptions
{
    public CompactionRetention Retention { get; init; }

    /// <summary>Whether a restarted member compares its data with the other members before it serves clients.</summary>
    public bool InitialCorruptionCheck { get; init; }

    /// <summary>The time between two checks of the members' data; zero for no checks.</summary>
    public TimeSpan CorruptionCheckInterval { get; init; }

    /// <summary>The time between two comparisons of the hashes that members store at compactions.</summary>
    public required TimeSpan CompactionHashInterval { get; init; }

    /// <summary>
    /// Whether a difference between the hashes that members store at compactions raises an alarm, which stops all writes to the
    /// cluster. If false, the difference is only logged.
    /// </summary>
    public bool CompactionHashAlarm { get; init; }
}
