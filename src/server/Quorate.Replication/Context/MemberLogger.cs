using Quorate.Diagnostics.Logging;

namespace Quorate.Replication.Context;

/// <summary>Writes a member's log lines, and has the fields that many of them share.</summary>
internal sealed class MemberLogger(Action<LogLevel, string, IReadOnlyList<(string Key, object? Value)>>? write)
{
    /// <summary>The member's id in hexadecimal, as in etcd's log; null until it is known.</summary>
    public string? LocalId { get; set; }

    public string? ClusterId { get; set; }

    public void Info(string message, params (string Key, object? Value)[] fields) =>
        write?.Invoke(LogLevel.Info, message, fields);

    public void Warn(string message, params (string Key, object? Value)[] fields) =>
        write?.Invoke(LogLevel.Warn, message, fields);

    public void Error(string message, params (string Key, object? Value)[] fields) =>
        write?.Invoke(LogLevel.Error, message, fields);

    /// <summary>Writes a log line of the consensus core.</summary>
    public void Raft(string message) => write?.Invoke(LogLevel.Info, message, [("logger", "raft")]);

    public (string Key, object? Value) Local => ("local-member-id", LocalId);

    public (string Key, object? Value) Cluster => ("cluster-id", ClusterId);

    /// <summary>
    /// Runs a write to a file whose failure must not end the member. If it fails, as on a full disk, this logs the error and
    /// returns false.
    /// </summary>
    internal bool TryStore(string failure, Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Error(failure, ("error", error.Message));
            return false;
        }
    }
}
