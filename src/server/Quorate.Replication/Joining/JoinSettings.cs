namespace Quorate.Replication.Joining;

/// <summary>The settings of a member that is started with --join.</summary>
/// <param name="Urls">Client URLs of the cluster, in ordinal order.</param>
internal sealed record JoinSettings(IReadOnlyList<string> Urls)
{
    /// <summary>Whether the member cannot call its own peer URL, because only other hosts resolve it to its address.</summary>
    public bool NeedsPeerToCheckName { get; init; }

    /// <summary>Whether the member does not have itself promoted.</summary>
    public bool StaysLearner { get; init; }

    /// <summary>The number of voters at which the member waits as a spare; 0 if it always joins.</summary>
    public int Voters { get; init; }

    /// <summary>The silence after which a spare replaces a voter; zero for never.</summary>
    public TimeSpan ReplaceDeadAfter { get; init; }

    /// <summary>Whether the member behaves like the version of its cluster, because --compat-version is not set.</summary>
    public bool FollowsClusterVersion { get; init; } = true;

    /// <summary>The flags that require certificates and were explicitly set to false.</summary>
    public IReadOnlyList<string> WaivedProtections { get; init; } = [];

    /// <summary>Reads the peer certificate, and returns why it is valid for none of the peer URLs, or null.</summary>
    public Func<string?>? GetCertificateError { get; init; }

    /// <summary>The directory as this start first found it, before any wait for DNS. Null if it had a log.</summary>
    public EmptyDirectory? EmptyDirectory { get; init; }

    /// <summary>Null if the process begins with this start.</summary>
    public HostRun? Run { get; init; }
}
