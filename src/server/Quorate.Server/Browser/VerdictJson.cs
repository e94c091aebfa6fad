using System.Buffers;
using System.Text.Json;

namespace Quorate.Server.Browser;

/// <summary>Writes a verdict for the console. Ids are decimal texts, as in the JSON gateway.</summary>
internal static class VerdictJson
{
    public static ReadOnlyMemory<byte> Of(ClusterVerdict verdict)
    {
        var output = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(output);
        writer.WriteStartObject();
        writer.WriteString("summary", verdict.Summary);
        writer.WriteNumber("failureTolerance", verdict.FailureTolerance);
        writer.WriteStartArray("concerns");
        foreach (Concern concern in verdict.Concerns)
        {
            writer.WriteStartObject();
            writer.WriteString("kind", concern.KindName);
            writer.WriteBoolean("isFault", concern.IsFault);
            writer.WriteString("member", $"{concern.MemberId}");
            writer.WriteString("text", concern.Text);
            writer.WriteString("command", concern.Command);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
        writer.WriteStartArray("members");
        foreach (MemberObservation member in verdict.Members)
        {
            writer.WriteStartObject();
            writer.WriteString("id", $"{member.Id}");

            // The console removes a member that is not up before it has a successor. One that only lags must stay.
            writer.WriteBoolean("isUp", member.Condition is not (MemberCondition.Down or MemberCondition.Unstarted));
            if (member.LastContact is { } silence)
            {
                writer.WriteNumber("lastContactSeconds", Math.Round(silence.TotalSeconds, 3));
            }

            writer.WriteEndObject();
        }

        writer.WriteEndArray();
        writer.WriteEndObject();
        writer.Flush();
        return output.WrittenMemory;
    }
}
