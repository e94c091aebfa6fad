namespace Quorate.Diagnostics.Logging;

/// <summary>The levels of etcd's log.</summary>
internal enum LogLevel
{
    Debug,
    Info,
    Warn,
    Error,
    Dpanic,
    Panic,
    Fatal,
}
