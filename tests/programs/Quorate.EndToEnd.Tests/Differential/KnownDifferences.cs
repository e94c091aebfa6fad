using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Recognizes the expected differences between responses: those between etcd releases, and those where Quorate deliberately
/// differs from etcd. <see cref="GoEtcd"/> lists the requests whose effects differ between releases. The differential tests
/// never generate the following requests, because etcd 3.5 and 3.7 handle them differently: an undefined sort order (spec 02 §3);
/// two alarm types at once (spec 03 §4.1); watches from a negative revision (spec 02 §7.1); and changes to the root role (spec 03
/// §6.2).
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
        ours == theirs || IsOtherFaultOfTxn(step, ours, theirs) || IsBesideCompaction(step, ours, theirs)
        || LacksLeases(step, ours, theirs) || (ReportsKeptRight(ours) && !theirs.StartsWith("error", StringComparison.Ordinal));

    /// <summary>
    /// Quorate refuses a password for a user who was added without one. etcd ignores the password, so a change without any has
    /// the same effect and response, and is sent after such a refusal.
    /// </summary>
    public static bool RefusesPassword(string answer) =>
        answer.StartsWith("error 9 etcdserver: this user was added without a password", StringComparison.Ordinal);

    /// <summary>Whether a grant was applied, but has not lowered a permission. etcd reports success (spec 03 §6.2).</summary>
    public static bool ReportsKeptRight(string answer) =>
        answer.StartsWith("error 9 etcdserver: the permission was added, but", StringComparison.Ordinal);

    /// <summary>
    /// Whether the only difference is that the response from Go etcd lacks lease IDs. etcd 3.7 omits them if keys_only is set
    /// (spec 02 §3).
    /// </summary>
    private static bool LacksLeases(Step step, string ours, string theirs) =>
        step.Request.Contains("\"keysOnly\": true", StringComparison.Ordinal) && Lease().Count(ours) > Lease().Count(theirs)
        && Lease().Replace(ours, "") == Lease().Replace(theirs, "");

    /// <summary>
    /// Whether both servers rejected a transaction with a validation error. The errors may differ if several operations are
    /// invalid, because etcd 3.5 validates all puts before any range (spec 02 §5.1).
    /// </summary>
    private static bool IsOtherFaultOfTxn(Step step, string ours, string theirs) =>
        step.Request.Contains(": TxnRequest", StringComparison.Ordinal) && IsCheck(ours) && IsCheck(theirs);

    /// <summary>
    /// Whether a response is a transaction validation error. The response only has to start with the error text, because the JSON
    /// gateway appends an HTTP status.
    /// </summary>
    private static bool IsCheck(string answer) => s_checksOfTxn.Any(check => answer.StartsWith(check, StringComparison.Ordinal));

    /// <summary>
    /// Whether two HashKV responses differ only in compact_revision, for a request at the revision of the latest compaction. The
    /// field holds that revision while the compaction is running, and the revision of the previous compaction afterwards (spec 03
    /// §4.5).
    /// </summary>
    private static bool IsBesideCompaction(Step step, string ours, string theirs)
    {
        Match asked = AskedRevision().Match(step.Request);
        string own = $"\"compactRevision\": \"{asked.Groups[1].Value}\"";
        return asked.Success && (ours.Contains(own, StringComparison.Ordinal) || theirs.Contains(own, StringComparison.Ordinal))
            && CompactRevision().Replace(ours, "") == CompactRevision().Replace(theirs, "");
    }

    [GeneratedRegex(", \"lease\": \"[0-9]+\"")]
    private static partial Regex Lease();

    [GeneratedRegex("^hash .*\"revision\": \"([0-9]+)\"")]
    private static partial Regex AskedRevision();

    [GeneratedRegex("\"compactRevision\": \"-?[0-9]+\"")]
    private static partial Regex CompactRevision();
}
