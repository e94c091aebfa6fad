namespace Quorate.Backup;

/// <summary>A backup, a restore or other work on a member's files cannot be done. The message is for the operator.</summary>
internal sealed class BackupException(string message) : Exception(message)
{
    /// <summary>Whether the cause is a value that the operator gave, and not the state of the files.</summary>
    public bool IsInvalidArgument { get; private init; }

    public static BackupException InvalidArgument(string message) => new(message) { IsInvalidArgument = true };
}
