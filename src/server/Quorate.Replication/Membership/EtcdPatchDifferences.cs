using Quorate.Protocol;

namespace Quorate.Replication.Membership;

/// <summary>
/// Patch releases of etcd that changed the effect of some log entries (spec 04 §7.6). If a cluster mixes members from before and
/// after such a release, their data can diverge, and the log does not show which members are affected.
/// </summary>
internal static class EtcdPatchDifferences
{
    private const int Never = int.MaxValue;

    /// <summary>Each rule, and the first patch release of 3.4, 3.5, 3.6 and 3.7 that follows it.</summary>
    private static readonly (string What, int[] Since)[] s_rules =
    [
        ("rights inside nested transactions", [42, 28, 9, 0]),
        ("rights that a put in a transaction needs", [44, 30, 11, 0]),
        ("revocation of leases by root", [27, 10, 0, 0]),
        ("permissions with an inverted range", [25, 8, 0, 0]),
        ("space that nested transactions need", [Never, 33, 14, 1]),
        ("learners whose URLs are updated", [Never, 31, 12, 0]),
        ("rights while an alarm is in force", [Never, 36, 0, 0]),
    ];

    /// <summary>
    /// Returns how an etcd version differs from the latest patch releases, the release to upgrade to, and advice; null if it
    /// does not differ.
    /// </summary>
    /// <param name="server">A version such as 3.5.16. For any other text, the result is null.</param>
    public static (string Needed, string Differences, string Remedy)? DifferencesOf(string server)
    {
        if (!Version.TryParse(server.Split('-')[0], out Version? version) || version.Major != 3 || version.Minor is < 4 or > 7)
        {
            return null;
        }

        int minor = version.Minor - 4, patch = Math.Max(version.Build, 0);
        string differences = string.Join("; ", s_rules.Where(rule => patch < rule.Since[minor]).Select(rule => rule.What));
        if (differences.Length == 0)
        {
            return null;
        }

        if (version.Minor == 4)
        {
            return (EtcdReleases.Of35, differences,
                $"no patch release of 3.4 is enough: upgrade the members that run etcd to {EtcdReleases.Of35} or later");
        }

        string needed = EtcdVersion.FullFor(version);
        return (needed, differences, $"upgrade this member to {needed} or later");
    }
}
