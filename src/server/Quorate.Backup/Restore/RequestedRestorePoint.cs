namespace Quorate.Backup.Restore;

/// <summary>Which state of a backup an operator asks for. With neither a revision nor a time it is the latest one.</summary>
internal sealed record RequestedRestorePoint
{
    /// <summary>The name of the series to restore from, such as "history-0001"; null to look in all series.</summary>
    public string? History { get; init; }

    /// <summary>The revision to restore; 0 if none is requested.</summary>
    public long Revision { get; init; }

    public DateTimeOffset? Time { get; init; }
}
