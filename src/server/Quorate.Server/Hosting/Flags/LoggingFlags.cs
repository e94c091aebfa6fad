namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for the server's log.</summary>
internal sealed class LoggingFlags(FlagReader flags)
{
    public Flag<string> Logger { get; } = flags.Text("logger", "zap",
        "Logger to use. Only 'zap' is supported.");

    public Flag<IReadOnlyList<string>> Outputs { get; } = flags.List("log-outputs", "default",
        "Comma-separated log destinations: 'stderr', 'stdout' or file paths. 'systemd/journal' and 'default', which means "
        + "stderr, cannot be combined with others.");

    public Flag<string> Level { get; } = flags.Text("log-level", "info",
        "Lowest level to log: debug, info, warn, error, dpanic, panic or fatal.");

    public Flag<string> Format { get; } = flags.Text("log-format", "json",
        "Format of log lines: 'json', or 'console' for plain text.");

    public Flag<bool> EnableRotation { get; } = flags.Boolean("enable-log-rotation", "false",
        "Rotate the log file when it reaches its maximum size. --log-outputs must name exactly one file.");

    public Flag<string> RotationConfig { get; } = flags.Text("log-rotation-config-json",
        "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}",
        "Log rotation settings as JSON: maxsize (MB per file), maxage (days to keep old files), maxbackups (number of old "
        + "files to keep), localtime (local time in file names), compress (gzip old files). A maxage or maxbackups of 0 means "
        + "no limit.");

    public Flag<string> AuditLog { get; } = flags.OnlyInQuorate.Text("audit-log", "",
        "File, or 'stdout', to which this member writes a JSON line for each change, login, failed write and denied read that it "
        + "serves: who, from where, which keys, and the outcome. It has no values, passwords or tokens.");

    public Flag<string> AuditLogRotation { get; } = flags.OnlyInQuorate.Text("audit-log-rotation-config-json",
        "{\"maxsize\": 100, \"maxbackups\": 10}",
        "When to rotate the audit log, and which old files to keep, in the form of --log-rotation-config-json. Only regular "
        + "files are rotated.");

    public Flag<TimeSpan> WarningUnaryRequestDuration { get; } = flags.Duration("warning-unary-request-duration", "300ms",
        "Log a warning for each unary (non-streaming) request that takes longer than this, except Lock and Campaign.");

    public Flag<TimeSpan> WarningApplyDuration { get; } = flags.Duration("warning-apply-duration", "100ms",
        "Log a warning for each request that takes longer than this to apply.");
}
