using System.Text.Json;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Membership;

/// <summary>
/// Finds data of etcd's v2 API: keys, users and roles. etcd up to 3.5 keeps them in the document of a snapshot and in the log
/// after it. Quorate has no store for them, so its next snapshot would drop them (spec 05 §3).
/// </summary>
internal static class V2DataDetector
{
    public const string Remedy = "with etcd 3.5, copy what you need and delete it, turn --enable-v2 off, and let each member "
        + "save a snapshot (--snapshot-count=100 makes that soon); or start Quorate with "
        + "--v2-deprecation=write-only-drop-data to give up that data";

    /// <summary>Returns the error for data in a place, such as "the log". It begins with the words of etcd 3.6.</summary>
    public static string Refusal(string place) =>
        $"illegal v2store content: {place} has data of the v2 API, which Quorate would destroy; remedy: {Remedy}";

    public static bool AreIn(Snapshot? snapshot, IEnumerable<Entry> log) => AreIn(snapshot) || log.Any(AreWrittenBy);

    /// <summary>
    /// Whether the JSON document in a snapshot has keys, users or roles of the v2 API. Its directory "0" holds the membership,
    /// and does not count. Throws a <see cref="FormatException"/> if the document is malformed.
    /// </summary>
    public static bool AreIn(Snapshot? snapshot)
    {
        if (snapshot is not { Data.Length: > 0 })
        {
            return false;
        }

        try
        {
            using JsonDocument document = JsonDocument.Parse(snapshot.Data);
            return V2Membership.Children(document.RootElement.GetProperty("Root")).Any(top => top.Name switch
            {
                "0" => false,
                "2" => V2Membership.Children(top.Node).Any(kind => V2Membership.Children(kind.Node).Any()),
                _ => V2Membership.Children(top.Node).Any(),
            });
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new FormatException($"the snapshot's document is malformed: {error.Message}", error);
        }
    }

    public static bool AreWrittenBy(Entry entry) => RequestOf(entry) is { Method: "PUT" or "POST" } request
        && !IsOfCluster(request);

    /// <summary>
    /// Whether an entry is a v2 request other than a PUT under <c>/0/</c>, with which members publish their attributes and the
    /// cluster version. A member of etcd 3.6 stops when it has to apply such an entry.
    /// </summary>
    public static bool IsRequestFor(Entry entry) => RequestOf(entry) is { } request && !IsOfCluster(request);

    private static bool IsOfCluster(Request request) =>
        request.Method == "PUT" && request.Path.StartsWith("/0/", StringComparison.Ordinal);

    private static Request? RequestOf(Entry entry) =>
        entry.Type == EntryType.Normal && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isV2) && isV2
            ? EntryPayload.ParseV2(entry.Data)
            : null;
}
