using System.Buffers;
using System.Text.Json;

namespace Quorate.Replication.Membership;

/// <summary>
/// A member, as the cluster stores it (spec 04 §4.3, §8.4). A member that was added to a running cluster has an empty name until
/// it has started once.
/// </summary>
internal sealed record ClusterMember(ulong Id, IReadOnlyList<string> PeerUrls, string Name, IReadOnlyList<string> ClientUrls,
    bool IsLearner)
{
    public bool IsStarted => Name.Length > 0;

    /// <summary>
    /// Whether the member has run in its cluster, and so has published its client URLs there. The name would not show that,
    /// because initial members have one from the beginning.
    /// </summary>
    internal bool HasPublished => ClientUrls.Count > 0;

    /// <summary>The id as in headers, logs and keys: hexadecimal without leading zeros.</summary>
    public string HexId => Id.ToString("x");

    /// <summary>Describes the member in messages for operators: its name if it has one, its id and its peer URLs.</summary>
    internal string Label => $"member {(IsStarted ? $"{Name} ({HexId})" : HexId)} at {string.Join(',', PeerUrls)}";

    internal bool IsAtAnyOf(IEnumerable<string> peerUrls) => PeerUrls.Intersect(peerUrls).Any();

    /// <summary>Whether the member has these peer URLs, in any order, and no others.</summary>
    internal bool IsAtExactly(IEnumerable<string> peerUrls) => PeerUrls.ToHashSet().SetEquals(peerUrls);

    /// <summary>Formats the member as etcd's log does.</summary>
    public string Describe() => $"{{ID:{HexId} RaftAttributes:{{PeerURLs:[{string.Join(' ', PeerUrls)}] "
        + $"IsLearner:{(IsLearner ? "true" : "false")}}} "
        + $"Attributes:{{Name:{Name} ClientURLs:[{string.Join(' ', ClientUrls)}]}}}}";

    /// <summary>Encodes the member as JSON, for the database, configuration changes and the list that peers request.</summary>
    /// <param name="isPromotion">Whether to mark it as a change that promotes a learner.</param>
    public byte[] ToJson(bool isPromotion = false)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, MemberJson.Options))
        {
            WriteTo(writer, isPromotion);
        }

        return buffer.WrittenSpan.ToArray();
    }

    public void WriteTo(Utf8JsonWriter writer, bool isPromotion = false)
    {
        writer.WriteStartObject();
        writer.WriteNumber("id", Id);
        if (PeerUrls.Count == 0)
        {
            writer.WriteNull("peerURLs");
        }
        else
        {
            MemberJson.WriteStrings(writer, "peerURLs", PeerUrls);
        }

        if (IsLearner)
        {
            writer.WriteBoolean("isLearner", true);
        }

        MemberJson.WriteAttributes(writer, Name, ClientUrls);
        if (isPromotion)
        {
            writer.WriteBoolean("isPromote", true);
        }

        writer.WriteEndObject();
    }

    /// <summary>Throws a <see cref="FormatException"/> if the JSON does not describe a member.</summary>
    public static ClusterMember FromJson(ReadOnlySpan<byte> json) => FromJson(json, out _);

    public static ClusterMember FromJson(ReadOnlySpan<byte> json, out bool isPromotion)
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            using JsonDocument document = JsonDocument.ParseValue(ref reader);
            return FromJson(document.RootElement, out isPromotion);
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new FormatException($"a member's JSON is malformed: {error.Message}", error);
        }
    }

    public static ClusterMember FromJson(JsonElement element, out bool isPromotion)
    {
        isPromotion = element.TryGetProperty("isPromote", out JsonElement promote) && promote.GetBoolean();
        return new ClusterMember(
            element.TryGetProperty("id", out JsonElement id) ? id.GetUInt64() : 0,
            MemberJson.Strings(element, "peerURLs"),
            MemberJson.String(element, "name"),
            MemberJson.Strings(element, "clientURLs"),
            element.TryGetProperty("isLearner", out JsonElement learner) && learner.GetBoolean());
    }
}
