using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Recording;

namespace Quorate.Server.Hosting.Settings;

/// <summary>Opens the audit log that a server's flags ask for.</summary>
internal static class AuditLogFactory
{
    private const int NotADirectory = 20;
    private const int ReadOnlyFileSystem = 30;

    /// <summary>Opens the audit log, and checks that it can be written. Returns null without --audit-log.</summary>
    /// <exception cref="OptionsException">The rotation is malformed, or the path can never be written.</exception>
    public static async Task<AuditLog?> OpenAsync(EtcdOptions options, EtcdLog log)
    {
        LoggingFlags flags = options.Logging;
        if (flags.AuditLog.Value is not { Length: > 0 } path)
        {
            return null;
        }

        IAuditOutput output = path switch
        {
            "stdout" or "/dev/stdout" => new AuditStdioOutput(isError: false),
            "stderr" or "/dev/stderr" => new AuditStdioOutput(isError: true),
            _ => new AuditFile(path, LogRotation.Parse(flags.AuditLogRotation.Value), TimeProvider.System),
        };
        var audit = new AuditLog(output, options.Name, log, TimeProvider.System);
        Exception? error = await audit.FindErrorAsync().ConfigureAwait(false);
        if (error is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException
            or IOException { HResult: NotADirectory or ReadOnlyFileSystem })
        {
            await audit.DisposeAsync().ConfigureAwait(false);
            throw new OptionsException(options.Locate($"cannot write --audit-log: {error.Message}", flags.AuditLog));
        }

        if (error is not null)
        {
            // Start anyway after an error that may pass, such as a full disk. The audit disks of all members tend to fill at
            // about the same time, and refusing to start would then keep the whole cluster down.
            log.Warn("cannot write the audit log", ("error", error.Message));
        }

        return audit;
    }
}
