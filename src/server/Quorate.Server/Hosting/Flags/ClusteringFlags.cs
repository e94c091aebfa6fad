using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for forming a cluster, for elections and for automatic compaction.</summary>
internal sealed class ClusteringFlags(FlagReader flags)
{
    public Flag<IReadOnlyList<EtcdUrl>> AdvertisePeerUrls { get; } = flags.Urls(
        "initial-advertise-peer-urls", "http://localhost:2380",
        "URLs that other members use to reach this member. With --join, the member chooses the default.");

    public Flag<string> InitialCluster { get; } = flags.Text("initial-cluster", "",
        "Names and peer URLs of all members, as name=url,name=url. It is used only at the member's first start.");

    public Flag<string> InitialClusterState { get; } = flags.Text("initial-cluster-state", "new",
        "'new' to create a cluster at the first start, or 'existing' to join a running one.",
        validate: value => value is "new" or "existing" ? null : "invalid value");

    public Flag<string> InitialClusterToken { get; } = flags.Text("initial-cluster-token", "etcd-cluster",
        "Token from which the cluster and member IDs are derived. Use a different one for each cluster, so that clusters "
        + "with the same URLs get different IDs. It is ignored with --join or --discovery-token.");

    public Flag<IReadOnlyList<EtcdUrl>> AdvertiseClientUrls { get; } = flags.Urls(
        "advertise-client-urls", "http://localhost:2379",
        "URLs that clients use to reach this member. With --join, the member chooses the default.");

    public JoinFlags Join { get; } = new(flags.OnlyInQuorate);

    public DiscoveryFlags Discovery { get; } = new(flags);

    public Flag<bool> StrictReconfigCheck { get; } = flags.Boolean("strict-reconfig-check", "true",
        "Reject membership changes that would cause a loss of quorum.");

    public Flag<bool> PreVote { get; } = flags.Boolean("pre-vote", "true",
        "Use Raft's pre-vote phase, which keeps a member that rejoins the cluster from forcing a new election.");

    public Flag<long> LeaderPriority { get; } = flags.OnlyInQuorate.Integer("leader-priority", "0",
        "The leader hands over to a voter with a higher priority that has been healthy for a minute, or longer after a recent "
        + "handover. Only Quorate has it.");

    public Flag<string> Zone { get; } = flags.OnlyInQuorate.Text("zone", "",
        "The failure domain of this member, for 'etcdctl member status' and the choice of a spare. Only Quorate has it.");

    public Flag<string> AutoCompactionRetention { get; } = flags.Text("auto-compaction-retention", "0",
        "How much revision history automatic compaction keeps: a duration or a number of hours in 'periodic' mode, a number of "
        + "revisions in 'revision' mode. 0 disables automatic compaction.");

    public Flag<string> AutoCompactionMode { get; } = flags.Text("auto-compaction-mode", "periodic",
        "How --auto-compaction-retention is interpreted: 'periodic' for a time, or 'revision' for a number of revisions.");

    public Flag<string> V2Deprecation { get; } = flags.Text("v2-deprecation", "",
        "A member refuses to start if it finds data of etcd's v2 API. Set 'write-only-drop-data' or 'write-only-skip-check' "
        + "to discard that data and start anyway.",
        validate: value => value is "write-only" or "write-only-skip-check" or "write-only-drop-data" or "gone" or "not-yet"
            ? null
            : $"invalid value \"{value}\"");

    public bool JoinsExisting => InitialClusterState.Value == "existing";

    internal bool DropsV2Keys => V2Deprecation.Value is "write-only-drop-data" or "write-only-skip-check";
}
