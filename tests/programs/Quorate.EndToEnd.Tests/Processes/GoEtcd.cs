using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A release of Go etcd: its programs, and the flags and behaviour that depend on its version (spec 03 §6.7, 04 §7.6).
/// </summary>
/// <param name="Etcd">The path of the server. The tools are in the same folder.</param>
/// <param name="Version">The version that the server reports, including the patch number.</param>
/// <param name="Compiler">The major and minor version of the Go compiler that built it.</param>
internal sealed partial record GoEtcd(string Etcd, Version Version, Version Compiler)
{
    private const int Never = int.MaxValue;
    private const string Missing = "QUORATE_GO_ETCD does not name a folder with Go etcd";

    private static readonly Lazy<GoEtcd[]> s_all = new(() => Find(Environment.GetEnvironmentVariable("QUORATE_GO_ETCD")));

    /// <summary>The releases at any depth below QUORATE_GO_ETCD, oldest first. The names of folders mean nothing.</summary>
    public static IReadOnlyList<GoEtcd> All => s_all.Value;

    /// <summary>The release for tests that use Go etcd only as a client or as a yardstick.</summary>
    public static GoEtcd Newest
    {
        get
        {
            Needs.Require(All.Count > 0, Missing);
            return All[^1];
        }
    }

    public string Etcdctl => Beside("etcdctl");

    /// <summary>The program for "snapshot status" and "snapshot restore", which left etcdctl in 3.6 (spec 07 §8.5).</summary>
    public string SnapshotTool => Beside(Version.Minor < 5 ? "etcdctl" : "etcdutl");

    /// <summary>The major and minor version, which is the version of its clusters.</summary>
    public string Minor => Version.ToString(2);

    /// <summary>The flag with which a Quorate member writes only what this release can read.</summary>
    public string CompatFlag => $"--compat-version={Minor}";

    /// <summary>The flags of a Quorate member whose snapshots this release restores. 3.6 checks the storage version.</summary>
    public string[] SnapshotFlags => Version.Minor < 6 ? [] : [CompatFlag];

    /// <summary>The flag that accepts peers from addresses that their certificates do not name (spec 06 §6.4).</summary>
    public string SkipPeerSanFlag => $"--{(Version.Minor < 6 ? "experimental-" : "")}peer-skip-client-san-verification";

    /// <summary>Whether a leader sends new members a snapshot after about 100 entries, whatever --snapshot-count is.</summary>
    public bool SnapshotsInMemory => Version.Minor >= 6;

    /// <summary>Whether the proposer hashes a password. Otherwise each member does, with its own salt.</summary>
    public bool ReplicatesPasswordHashes => Version.Minor >= 5;

    /// <summary>Whether every member checks the revisions that a transaction reads, and not only the proposer.</summary>
    public bool ChecksRevisionsEverywhere => Version.Minor >= 7;

    /// <summary>
    /// Whether Quorate, in a cluster of this version, refuses a transaction that deletes a key and then puts it with ignore_value
    /// or ignore_lease. Every Go member crashes on such an entry (spec 02 §5.3).
    /// </summary>
    public bool IsSparedPutsOfDeletedKeys => Version.Minor < 7;

    /// <summary>Whether a compaction keeps a tombstone at exactly the compacted revision (spec 05 §8).</summary>
    public bool KeepsLastTombstone => IsFrom(34, 16, 0);

    /// <summary>
    /// Whether operations in a transaction, including nested ones, need the same permissions as outside a transaction.
    /// </summary>
    public bool JudgesTransactions => IsFrom(44, 30, 11);

    /// <summary>Whether lease requests and compactions need permissions.</summary>
    public bool JudgesLeases => IsFrom(42, 28, 9);

    /// <summary>Whether puts in nested transactions count against the space quota.</summary>
    public bool CountsNestedPuts => IsFrom(Never, 33, 14, 1);

    /// <summary>Whether a watch with an open-ended key range (--from-key) needs permission for that whole range.</summary>
    public bool JudgesOpenWatches => IsFrom(Never, 33, 14, 1);

    /// <summary>Whether any authenticated user may call Status.</summary>
    public bool LetsUsersSeeStatus => IsFrom(Never, 32, 12);

    /// <summary>Whether a learner stays a learner when its peer URLs are updated.</summary>
    public bool KeepsLearners => IsFrom(Never, 31, 12);

    /// <summary>
    /// Whether "member update" changes the peer URLs in the database. Older releases keep the original URLs there (spec 05).
    /// </summary>
    public bool StoresMemberUpdates => IsFrom(0, 20, 0);

    /// <summary>Whether granting a permission on an invalid key range is rejected.</summary>
    public bool RefusesOddGrants => IsFrom(25, 8, 0);

    /// <summary>Whether a role with more than twelve permissions lists them in the same order as current etcd releases.</summary>
    public bool SortsManyPermissions => Compiler >= new Version(1, 24);

    /// <summary>Returns the release of a row of <see cref="GoReleasesAttribute"/>.</summary>
    public static GoEtcd Of(string release)
    {
        Needs.Require(All.Count > 0, Missing);
        return All.Single(go => go.Version == Version.Parse(release));
    }

    /// <summary>Asks a server program for its version.</summary>
    public static GoEtcd At(string etcd)
    {
        var start = new ProcessStartInfo(etcd, "--version") { RedirectStandardOutput = true };
        ProcessEnvironment.Clean(start, additions: null);
        using Process process = Process.Start(start)!;
        return Parse(etcd, process.StandardOutput.ReadToEnd());
    }

    /// <param name="output">What "etcd --version" printed.</param>
    public static GoEtcd Parse(string etcd, string output) => Versions().Match(output) is { Success: true } match
        ? new GoEtcd(etcd, Version.Parse(match.Groups[1].Value), Version.Parse(match.Groups[2].Value))
        : throw new InvalidDataException($"{etcd} is not Go etcd. With --version it prints:\n{output}");

    /// <summary>Redraws tables in ASCII. etcdctl 3.7 and some builds of 3.5 use box-drawing characters (spec 07 §6).</summary>
    public static string WithAsciiTables(string output) => Corner().Replace(output, "+").Replace('│', '|').Replace('─', '-');

    private static GoEtcd[] Find(string? root) => !Directory.Exists(root) ? [] :
    [
        .. Directory.EnumerateFiles(Path.GetFullPath(root), "etcd", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(At).DistinctBy(go => go.Version).OrderBy(go => go.Version),
    ];

    private string Beside(string name) => Path.Combine(Path.GetDirectoryName(Etcd)!, name);

    private bool IsFrom(int patch34, int patch35, int patch36, int patch37 = 0) =>
        Version.Build >= Version.Minor switch { 4 => patch34, 5 => patch35, 6 => patch36, 7 => patch37, _ => 0 };

    [GeneratedRegex(@"etcd Version: (\d+\.\d+\.\d+).*\nGo Version: go(\d+\.\d+)", RegexOptions.Singleline)]
    private static partial Regex Versions();

    [GeneratedRegex("[┌┬┐├┼┤└┴┘]")]
    private static partial Regex Corner();
}
