using System.Buffers;
using System.Text;
using System.Text.Json;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Tools.Du;

/// <summary>The result of "du" for programs: every field of the response, with exact numbers and names in base64.</summary>
internal static class DuJson
{
    public static string Of(SpaceResponse response)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer);
        json.WriteStartObject();
        json.WriteStartObject("header");
        json.WriteNumber("cluster_id", response.Header.ClusterId);
        json.WriteNumber("member_id", response.Header.MemberId);
        json.WriteNumber("revision", response.Header.Revision);
        json.WriteNumber("raft_term", response.Header.RaftTerm);
        json.WriteEndObject();
        json.WritePropertyName("total");
        Write(json, response.Total);
        Write(json, "prefixes", response.Prefixes);
        Write(json, "largest_keys", response.LargestKeys);
        json.WriteNumber("db_size", response.DbSize);
        json.WriteNumber("db_size_in_use", response.DbSizeInUse);
        json.WriteNumber("quota", response.Quota);
        json.WriteNumber("quota_used", response.QuotaUsed);
        json.WriteNumber("leases", response.Leases);
        json.WriteBoolean("restricted", response.Restricted);
        json.WriteBoolean("approximate", response.Approximate);
        json.WriteBoolean("live_only", response.LiveOnly);
        json.WriteEndObject();
        json.Flush();
        return Encoding.UTF8.GetString(buffer.WrittenSpan) + "\n";
    }

    private static void Write(Utf8JsonWriter json, string name, IEnumerable<SpaceRow> rows)
    {
        json.WriteStartArray(name);
        foreach (SpaceRow row in rows)
        {
            Write(json, row);
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, SpaceRow row)
    {
        json.WriteStartObject();
        json.WriteBase64String("name", row.Name.Span);
        json.WriteBoolean("name_truncated", row.NameTruncated);
        json.WriteNumber("level", row.Level);
        json.WriteNumber("keys", row.Keys);
        json.WriteNumber("live_bytes", row.LiveBytes);
        json.WriteNumber("history_revisions", row.HistoryRevisions);
        json.WriteNumber("history_bytes", row.HistoryBytes);
        json.WriteEndObject();
    }
}
