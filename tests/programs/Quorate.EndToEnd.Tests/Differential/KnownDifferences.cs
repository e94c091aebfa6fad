using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Responses in which etcd 3.5.16 is known to differ from 3.7. Requests whose effects would differ are not generated at
/// all: an undefined sort order (spec 02 §3); nested transactions under a NOSPACE alarm (02 §9); nested transactions,
/// leases, compactions and open-ended watches by users whom only 3.5.16 allows them (03 §6.7); two alarm types at once, or
/// an alarm while auth is enabled (03 §4.1); watches from a negative revision (02 §7.1); changes to the root role (03
/// §6.2); and a compaction at revision 0 (03 §4.5).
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

    /// <summary>
    /// Whether both servers rejected a transaction that is invalid in several ways, possibly with different errors. etcd 3.5
    /// validates all puts before any range (spec 02 §5.1).
    /// </summary>
    private static bool IsOtherFaultOfTxn(Step step, string ours, string theirs) =>
        step.Request.Contains(": TxnRequest", StringComparison.Ordinal) && IsCheck(ours) && IsCheck(theirs);

    /// <summary>
    /// Whether a response is a transaction validation error. Only the start is compared, because the JSON gateway appends an HTTP
    /// status.
    /// </summary>
    private static bool IsCheck(string answer) => s_checksOfTxn.Any(check => answer.StartsWith(check, StringComparison.Ordinal));

    /// <summary>
    /// Whether two HashKV responses for the compacted revision differ only in compact_revision. That field names the current
    /// compaction while it is running, and the previous one once it has finished (spec 03 §4.5).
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
