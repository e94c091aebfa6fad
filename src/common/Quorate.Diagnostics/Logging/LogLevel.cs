using System.ComponentModel;

namespace Quorate.Server.Logging;

/// <summary>The levels of etcd's log.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum LogLevel
{
    Debug,
    Info,
    Warn,
    Error,
    Dpanic,
    Panic,
    Fatal,
}
