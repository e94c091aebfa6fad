namespace Quorate.Server.Replication;

/// <summary>
/// The member cannot start with these options and this data directory. Where etcd has the same error, the message is etcd's
/// (spec 06 §7.3).
/// </summary>
public class BootstrapException : Exception
{
    public BootstrapException(string message)
        : base(message)
    {
    }

    public BootstrapException(string message, Exception? inner)
        : base(message, inner)
    {
    }

    /// <summary>The cause in plain words and what the operator can do about it; null if the message says it all.</summary>
    public string? Advice { get; init; }

    internal string Explanation => Advice is null ? Message : $"{Message}; remedy: {Advice}";

    /// <summary>Whether the cause is that the member began without data, although a member with its id has run before.</summary>
    internal bool HasRunBefore { get; init; }

    /// <summary>
    /// Whether the member has bootstrapped, or was about to bootstrap, a second cluster beside the one that has its data.
    /// </summary>
    internal bool IsSecondCluster { get; init; }
}
