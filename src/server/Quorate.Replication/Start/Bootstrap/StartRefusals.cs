using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>The errors for the refusals of <see cref="StartRules"/>, each with its remedy.</summary>
internal sealed class StartRefusals(MemberOptions options, MemberLogger log)
{
    public const string SpentFlag = "--force-new-cluster was already set at the last start, and this member has peers now";

    public const string UnfinishedRaise = "a start with --force-new-cluster was interrupted while it raised the revision";

    public const string UnfinishedRaiseAdvice = "no write is lost. To finish the recovery, start this member once more with "
        + "--force-new-cluster. It cannot return to its old cluster; if that still runs, replace this member";

    private string Remedy => StartErrors.RemedyForLostData(options);

    public BootstrapException Describe(StartRefusal refusal, StoredState stored) => refusal switch
    {
        StartRefusal.Fenced => DescribeFence(),
        StartRefusal.NewerVersion => stored.Version.Refuse(options.CompatVersion, log),
        StartRefusal.V2Keys => new(V2DataDetector.Refusal($"the data directory {options.DataDirectory}")),
        StartRefusal.UnconfirmedMembers => new(
            $"{DescribeLoss(SnapshotPathOf(stored.Start))}, and the database may list other members than it does; if it cannot "
            + $"be put back, {Remedy}"),
        StartRefusal.LostLogEnd => new(
            $"the log {options.LogDirectory} ends at index {stored.LastIndex}, but the database {options.DatabasePath} has the "
            + $"effects of entries up to {stored.DatabaseIndex}: the end of the log is lost; {Remedy}"),
        StartRefusal.FormerMembers => DescribeFormerMembers(stored.FormerMembers),
        StartRefusal.SpentFlag => DescribeSpentFlag(),
        StartRefusal.ForcingRemoved => new(
            "--force-new-cluster cannot continue a log that removes this member. To make a cluster of its data in a new "
            + $"directory, run `etcdutl recover {options.DataDirectory}"
            + (string.IsNullOrEmpty(options.WalDirectory) ? "`" : $" --wal-dir={options.WalDirectory}`")),
        _ => throw new ArgumentOutOfRangeException(nameof(refusal)),
    };

    public BootstrapException DescribeFence()
    {
        (string advice, string? error) = options.Record.Lineage.ReadFence() ?? default;
        return new BootstrapException(string.IsNullOrEmpty(error) ? StartErrors.SecondCluster : error) { Advice = advice };
    }

    public BootstrapException DescribeSpentFlag() => new(SpentFlag)
    {
        Advice = "remove --force-new-cluster from the flags, the environment or the configuration file, and start this "
            + "member again. Its data is unchanged. Forcing would drop the other members, and the writes that only they "
            + $"have. To do that on purpose, delete {options.Record.Forced.Path}, and start with the flag",
    };

    public static string DescribeLoss(string file) => $"the snapshot file {file} is missing, damaged or unreadable";

    private static BootstrapException DescribeFormerMembers(ClusterMember[] former) =>
        new($"the database lists members that are not in Raft's configuration: {string.Join(", ", former.Select(m => m.Label))}")
        {
            Advice = "a restore with the tools of etcd 3.4 leaves such members behind. Quorate would count them as voters, and "
                + "the cluster could lose its quorum. The data is unchanged. Start this member with its previous program, run "
                + string.Join(", ", former.Select(member => $"`etcdctl member remove {member.HexId}`"))
                + ", and then switch it to Quorate",
        };

    private string SnapshotPathOf(WalSnapshot start) =>
        new SnapshotFiles(options.Files, options.SnapshotDirectory).PathOf(start.Term, start.Index);
}
