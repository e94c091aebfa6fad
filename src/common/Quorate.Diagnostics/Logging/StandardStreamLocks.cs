namespace Quorate.Diagnostics.Logging;

/// <summary>
/// The locks for writing to standard error and standard output, which keep the server's log and the audit log from interleaving
/// their lines. The two streams share one lock only if they lead to the same file or pipe, so that otherwise a stalled one does
/// not block the other. Only Linux reveals where they lead.
/// </summary>
internal static class StandardStreamLocks
{
    public static readonly Lock Error = new();

    public static readonly Lock Output = TargetOf(1) is { } target && target == TargetOf(2) ? Error : new Lock();

    private static string? TargetOf(int descriptor) =>
        OperatingSystem.IsLinux() ? new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget : null;
}
