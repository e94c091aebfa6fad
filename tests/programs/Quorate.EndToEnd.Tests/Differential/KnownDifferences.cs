using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// What 3.5.16 answers otherwise than 3.7, with the chapter that says so. Requests whose effect would differ are not sent at all:
/// an undefined order of sorting (02 §3), nested transactions without space (02 §9), what those may not do who may in 3.5.16:
/// nested transactions, leases, compactions, watches without an end (03 §6.7), two kinds of alarm at a time and an alarm while
/// auth is on (03 §4.1), watches from a negative revision (02 §7.1), the role root (03 §6.2), a compaction at 0 (03 §4.5).
/// </summary>
internal static partial class KnownDifferences
{
    private static readonly string[] s_checksOfTxn =
    [
        "error 5 etcdserver: requested lease not found",
        "error 3 etcdserver: key not found",
        "error 11 etcdserver: mvcc: required revision has been compacted",
        "error 11 etcdserver: mvcc: required revision is a future revision",
    ];

    public static bool AreEqual(Step step, string ours, string theirs) =>
        ours == theirs || IsOtherFaultOfTxn(step, ours, theirs) || IsBesideCompaction(step, ours, theirs);

    /// <summary>A transaction with several faults: 3.5 looks at all puts first, then at all ranges (02 §5.1).</summary>
    private static bool IsOtherFaultOfTxn(Step step, string ours, string theirs) =>
        step.Request.Contains(": TxnRequest", StringComparison.Ordinal) && IsCheck(ours) && IsCheck(theirs);

    /// <summary>The gateway's answers end with a status of HTTP.</summary>
    private static bool IsCheck(string answer) => s_checksOfTxn.Any(check => answer.StartsWith(check, StringComparison.Ordinal));

    /// <summary>
    /// The hash at a compaction tells of the compaction before it, once it is stored (03 §4.5). A compaction continues after it is
    /// answered, and whoever is not so far computes the same hash, which tells of this one.
    /// </summary>
    private static bool IsBesideCompaction(Step step, string ours, string theirs)
    {
        Match asked = AskedRevision().Match(step.Request);
        string own = $"\"compactRevision\": \"{asked.Groups[1].Value}\"";
        return asked.Success && (ours.Contains(own, StringComparison.Ordinal) || theirs.Contains(own, StringComparison.Ordinal))
            && CompactRevision().Replace(ours, "") == CompactRevision().Replace(theirs, "");
    }

    [GeneratedRegex("^hash .*\"revision\": \"([0-9]+)\"")]
    private static partial Regex AskedRevision();

    [GeneratedRegex("\"compactRevision\": \"-?[0-9]+\"")]
    private static partial Regex CompactRevision();
}
