using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Behaviour that changed in patch releases of etcd, for the release under test (spec 03 §6.7, 04 §7.6).</summary>
/// <param name="Version">The full version, including the patch number.</param>
/// <param name="Go">The major and minor version of the Go compiler that built this etcd release.</param>
internal sealed record PatchRules(Version Version, Version Go)
{
    private const int Never = int.MaxValue;

    /// <summary>
    /// Returns the version-dependent behaviour of a Go etcd binary. The directory ("3.4", "3.5" or "next") is relative to
    /// $QUORATE_GO_ETCD.
    /// </summary>
    public static Task<PatchRules> OfAsync(string directory) => OfProgramAsync(Programs.Go(directory, "etcd"));

    public static async Task<PatchRules> OfProgramAsync(string etcd)
    {
        string words = await Command.OutputAsync(etcd, ["--version"]);
        string[] go = words.Split("Go Version: go")[1].Split('.', '\n');
        return new PatchRules(Version.Parse(words.Split('\n')[0].Split(' ')[^1]), Version.Parse($"{go[0]}.{go[1]}"));
    }

    /// <summary>The major and minor version, as used for --compat-version.</summary>
    public string Minor => Version.ToString(2);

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
    public bool SortsManyPermissions => Go >= new Version(1, 24);

    private bool IsFrom(int patch34, int patch35, int patch36, int patch37 = 0) =>
        Version.Build >= Version.Minor switch { 4 => patch34, 5 => patch35, 6 => patch36, 7 => patch37, _ => 0 };
}
