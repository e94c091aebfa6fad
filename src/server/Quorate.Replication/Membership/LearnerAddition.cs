using System.Text;
using System.Text.Json;

namespace Quorate.Replication.Membership;

/// <summary>The context of a change that adds a learner: the member, and the --max-learners of its proposer.</summary>
/// <remarks>
/// Every member checks the limit when it applies the change. If each used its own flag, one with another value would keep a
/// different member list for good. Go etcd ignores the field, and does use its own.
/// </remarks>
internal static class LearnerAddition
{
    private const string LimitField = "quorateMaxLearners";

    public static byte[] ContextOf(ClusterMember learner, int limit) => Encoding.UTF8.GetBytes(MemberJson.Object(writer =>
    {
        writer.WriteNumber("id", learner.Id);
        MemberJson.WriteStrings(writer, "peerURLs", learner.PeerUrls);
        writer.WriteBoolean("isLearner", true);
        writer.WriteNumber(LimitField, limit);
    }));

    /// <summary>Returns the limit in a context that is known to be a JSON object; null if it has none.</summary>
    public static int? LimitOf(ReadOnlySpan<byte> context)
    {
        var reader = new Utf8JsonReader(context);
        using JsonDocument document = JsonDocument.ParseValue(ref reader);
        return document.RootElement.TryGetProperty(LimitField, out JsonElement value) && value.ValueKind == JsonValueKind.Number
            && value.TryGetInt32(out int limit) ? limit : null;
    }
}
