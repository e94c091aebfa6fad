using System.Text;
using System.Text.Json;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Membership;

/// <summary>The raft configuration as etcd stores it in the bucket "meta" (spec 05 §5).</summary>
internal static class ConfStateJson
{
    /// <summary>
    /// Reads the voters and the learners. Empty input gives an empty configuration, because etcd 3.4 stores none.
    /// </summary>
    public static ConfState Decode(byte[] json)
    {
        if (json.Length == 0)
        {
            return ConfState.Empty;
        }

        try
        {
            using JsonDocument document = JsonDocument.Parse(json);
            JsonElement root = document.RootElement;
            return new ConfState { Voters = Ids(root, "voters"), Learners = Ids(root, "learners") };
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new FormatException($"the configuration in the database is malformed: {error.Message}", error);
        }

        static ulong[] Ids(JsonElement root, string name) =>
            root.TryGetProperty(name, out JsonElement ids) && ids.ValueKind == JsonValueKind.Array
                ? [.. ids.EnumerateArray().Select(id => id.GetUInt64())]
                : [];
    }

    public static byte[] Encode(ConfState state) => Encoding.UTF8.GetBytes(MemberJson.Object(writer =>
    {
        void Ids(string name, IReadOnlyList<ulong> ids)
        {
            if (ids.Count > 0)
            {
                writer.WriteStartArray(name);
                foreach (ulong id in ids)
                {
                    writer.WriteNumberValue(id);
                }

                writer.WriteEndArray();
            }
        }

        Ids("voters", state.Voters);
        Ids("learners", state.Learners);
        Ids("voters_outgoing", state.VotersOutgoing);
        Ids("learners_next", state.LearnersNext);
        writer.WriteBoolean("auto_leave", state.AutoLeave);
    }));
}
