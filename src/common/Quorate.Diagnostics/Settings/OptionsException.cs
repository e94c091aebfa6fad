namespace Quorate.Server.Hosting;

/// <summary>
/// Invalid or contradictory settings. The program logs them as "failed to verify flags" and exits with code 1 (spec 06 §7.2).
/// </summary>
public sealed class OptionsException(string message) : Exception(message)
{
    /// <summary>The message of a second log line that etcd writes for this error; null if there is none.</summary>
    internal string? ExtraWarning { get; init; }
}
