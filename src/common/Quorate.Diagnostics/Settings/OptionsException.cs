namespace Quorate.Server.Hosting;

/// <summary>
/// Invalid or contradictory settings. At its start, the server logs them as "failed to verify flags" and exits with code 1 (spec
/// 06 §7.2).
/// </summary>
public sealed class OptionsException(string message) : Exception(message)
{
    /// <summary>The message of a warning that is logged in addition to this error, as etcd does; null if there is none.</summary>
    internal string? ExtraWarning { get; init; }

    /// <summary>What to write instead, where the message is etcd's and does not say so; otherwise null.</summary>
    internal string? Remedy { get; init; }
}
