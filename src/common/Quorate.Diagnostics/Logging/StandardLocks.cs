namespace Quorate.Diagnostics.Logging;

/// <summary>
/// Keeps two logs from writing into each other's lines. The standard streams share a lock only if they lead to the same place, so
/// that a stalled one does not block the other. Only Linux tells where they lead.
/// </summary>
internal static class StandardLocks
{
    public static readonly Lock Error = new();

    public static readonly Lock Output = TargetOf(1) is { } target && target == TargetOf(2) ? Error : new Lock();

    private static string? TargetOf(int descriptor) =>
        OperatingSystem.IsLinux() ? new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget : null;
}
