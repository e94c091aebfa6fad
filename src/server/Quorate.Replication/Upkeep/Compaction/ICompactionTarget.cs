using System.ComponentModel;
using Quorate.Server.Logging;

namespace Quorate.Server.Operations.Compaction;

/// <summary>The store that automatic compaction works on.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ICompactionTarget
{
    long Revision { get; }

    /// <summary>Whether this member must not compact, because only the leader does.</summary>
    bool IsPaused { get; }

    /// <summary>Compacts the history before a revision. Throws an <see cref="EtcdException"/> if that fails.</summary>
    Task CompactAsync(long revision, CancellationToken cancellation);

    void Log(LogLevel level, string message, params (string Key, object? Value)[] fields);
}
