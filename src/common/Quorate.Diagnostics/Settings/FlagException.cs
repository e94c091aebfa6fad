namespace Quorate.Diagnostics.Settings;

/// <summary>A malformed command line. The program prints the message to standard error and exits with code 2.</summary>
internal sealed class FlagException(string message) : Exception(message)
{
    /// <summary>What to write instead, where the message is etcd's and does not say so; otherwise null.</summary>
    public string? Remedy { get; init; }
}
