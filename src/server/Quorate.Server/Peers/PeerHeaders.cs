using System.Globalization;

namespace Quorate.Server.Peers;

/// <summary>The HTTP headers of requests and responses between members (spec 04 §3.1).</summary>
internal static class PeerHeaders
{
    public const string ServerFrom = "X-Server-From";
    public const string ServerVersion = "X-Server-Version";
    public const string MinClusterVersion = "X-Min-Cluster-Version";
    public const string ClusterId = "X-Etcd-Cluster-ID";
    public const string PeerUrls = "X-PeerURLs";
    public const string RaftTo = "X-Raft-To";

    /// <summary>In a response to /members: the responder's applied index. Members that run Go etcd do not send it.</summary>
    public const string AppliedIndex = "X-Quorate-Applied-Index";

    /// <summary>
    /// The lineage of the sender, which tells apart clusters that have the same cluster id but different histories. Members
    /// without one do not send it.
    /// </summary>
    public const string Lineage = "X-Quorate-History";

    /// <summary>
    /// In a response to /members: the <c>Ancestors</c> of the responder's lineage, which are ids that identify the earlier
    /// clusters that its data comes from. They are hexadecimal, and separated by spaces.
    /// </summary>
    public const string Ancestors = "X-Quorate-Ancestors";

    /// <summary>
    /// In a response to /members: the <c>MemberIdStatus</c> that the responder knows for the member that asked.
    /// </summary>
    public const string Standing = "X-Quorate-Standing";

    /// <summary>
    /// In a response to /members: the responder's values of the settings that should be the same on all members.
    /// </summary>
    public const string Settings = "X-Quorate-Settings";

    /// <summary>In a response to /members: the responder's storage quota, in bytes.</summary>
    public const string Quota = "X-Quorate-Quota";

    /// <summary>
    /// In a response to /members: the bytes that the responder can still use on its disk, or 0 while its writes wait for space.
    /// It is sent only if the disk is nearly full.
    /// </summary>
    public const string DiskLow = "X-Quorate-Disk-Low";

    /// <summary>In a response to /members: present if the responder has found that its data differs from the cluster's.</summary>
    public const string Diverged = "X-Quorate-Diverged";

    /// <summary>
    /// In the response that opens a stream: present if the responder drops proposals that are bound to another term than its own.
    /// </summary>
    public const string ProposalTerms = "X-Quorate-Proposal-Terms";

    /// <summary>In a promotion without a token: the user that the sender has logged in, escaped as in a URL.</summary>
    public const string User = "X-Quorate-User";

    /// <summary>Why a promotion was refused: gRPC code, text and advice, each escaped as in a URL, separated by spaces.</summary>
    public const string Refusal = "X-Quorate-Refusal";

    /// <summary>
    /// A random token that a member sends when it requests a copy of a database. It accepts only a transfer that repeats the
    /// token in this header.
    /// </summary>
    public const string DatabaseToken = "X-Quorate-Database-Token";

    /// <summary>The value of the header X-Min-Cluster-Version, which is the same in every etcd version.</summary>
    public const string LowestCluster = "3.0.0";

    /// <summary>Returns the first value of a header; null if it is missing.</summary>
    public static string? TextOf(HttpResponseMessage response, string header) =>
        response.Headers.TryGetValues(header, out IEnumerable<string>? values) ? values.First() : null;

    /// <summary>Returns the value of a header as a number; null if it is missing or malformed.</summary>
    public static ulong? NumberOf(HttpResponseMessage response, string header, NumberStyles style) =>
        ulong.TryParse(TextOf(response, header), style, CultureInfo.InvariantCulture, out ulong number) ? number : null;

    /// <summary>Returns the cluster id in the headers of a response; null if it is missing or malformed.</summary>
    public static ulong? ClusterIdOf(HttpResponseMessage response) =>
        NumberOf(response, ClusterId, NumberStyles.AllowHexSpecifier);

    public static Quorate.Replication.Membership.Lineage? LineageOf(HttpResponseMessage response) =>
        Quorate.Replication.Membership.Lineage.Parse(TextOf(response, Lineage), TextOf(response, Ancestors));
}
