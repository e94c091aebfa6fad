namespace Quorate.Replication.Start.Joining;

/// <summary>The settings of a member that is started with --join.</summary>
/// <param name="Urls">Client URLs of the cluster, in ordinal order.</param>
internal sealed record JoinSettings(IReadOnlyList<string> Urls)
{
    /// <summary>
    /// Whether this host resolves the name in its own peer URL to a loopback address, while peers verify the names in client
    /// certificates. The member cannot test that URL by calling it then, and relies on that verification by a peer instead.
    /// </summary>
    public bool NeedsPeerToCheckName { get; init; }

    /// <summary>Null if the flags or the certificate determine the host in the peer URLs.</summary>
    public IPeerHostChoice? PeerHost { get; init; }

    /// <summary>Whether the member stays a learner, and does not ask for its promotion (--join-as-learner).</summary>
    public bool StaysLearner { get; init; }

    /// <summary>
    /// The value of --voters: if the cluster already has this many voters, the member waits as a spare instead of joining. With
    /// 0, it always joins.
    /// </summary>
    public int Voters { get; init; }

    /// <summary>How long a voter must have been unreachable before a spare replaces it; zero if spares never do.</summary>
    public TimeSpan ReplaceDeadAfter { get; init; }

    /// <summary>Whether the member behaves like the version of its cluster, because --compat-version is not set.</summary>
    public bool FollowsClusterVersion { get; init; } = true;

    /// <summary>
    /// The names of those <c>ClusterWideSettings.Protections</c> that the operator has explicitly set to false. The member may
    /// join without them even if the other members have them.
    /// </summary>
    public IReadOnlyList<string> WaivedProtections { get; init; } = [];

    /// <summary>Reads the peer certificate, and returns why it is valid for none of the peer URLs, or null.</summary>
    public Func<string?>? GetCertificateError { get; init; }

    /// <summary>
    /// Watches the data directory from the very beginning of this start, before any wait for DNS, so that files which appear
    /// during that wait are noticed. Null if the directory already had a log.
    /// </summary>
    public EmptyDirectoryWatcher? EmptyDirectoryWatcher { get; init; }

    /// <summary>
    /// The uptime and drain state that all starts of the member in this process share. If it is null, nothing is carried over
    /// from earlier starts.
    /// </summary>
    public HostDrainState? Run { get; init; }

    /// <summary>Null if the member has no sockets.</summary>
    public IWaitingPorts? Ports { get; init; }
}
