using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>The rules of etcd that changed in patch releases (spec 03 §6.7, 04 §7.6), by the release that runs.</summary>
/// <param name="Version">With all three numbers.</param>
internal sealed record PatchRules(Version Version)
{
    private const int Never = int.MaxValue;

    /// <summary>Those of Go etcd in one of the test's directories: 3.4, 3.5 or next.</summary>
    public static Task<PatchRules> OfAsync(string directory) => OfProgramAsync(Programs.Go(directory, "etcd"));

    public static async Task<PatchRules> OfProgramAsync(string etcd)
    {
        string words = await Command.OutputAsync(etcd, ["--version"]);
        return new PatchRules(Version.Parse(words.Split('\n')[0].Split(' ')[^1]));
    }

    /// <summary>The version whose forms a member beside it writes.</summary>
    public string Minor => Version.ToString(2);

    /// <summary>Operations in a transaction need the rights that they need alone, also when nested.</summary>
    public bool JudgesTransactions => IsFrom(44, 30, 11);

    /// <summary>Leases and compactions are not for anybody.</summary>
    public bool JudgesLeases => IsFrom(42, 28, 9);

    /// <summary>Puts in nested transactions need space.</summary>
    public bool CountsNestedPuts => IsFrom(Never, 33, 14, 1);

    /// <summary>A watch without an end needs the right to all keys that follow.</summary>
    public bool JudgesOpenWatches => IsFrom(Never, 33, 14, 1);

    /// <summary>The status of a member is for all who have logged in.</summary>
    public bool LetsUsersSeeStatus => IsFrom(Never, 32, 12);

    /// <summary>A learner whose URLs are updated stays one.</summary>
    public bool KeepsLearners => IsFrom(Never, 31, 12);

    /// <summary>Grants on what is no range of keys are refused.</summary>
    public bool RefusesOddGrants => IsFrom(25, 8, 0);

    private bool IsFrom(int patch34, int patch35, int patch36, int patch37 = 0) =>
        Version.Build >= Version.Minor switch { 4 => patch34, 5 => patch35, 6 => patch36, 7 => patch37, _ => 0 };
}
