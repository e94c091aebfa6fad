using System.Text.Json;
using Quorate.Http.Http2;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Protocol.Json;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Writes a response of a watch as JSON. Its pieces are so small that they need no memory from the budget, so a shortage does
/// not end the stream.
/// </summary>
internal sealed class WatchJsonWriter(Utf8JsonWriter writer, LazyWatchResponse frame)
    : PiecewiseJsonWriter(writer, GrpcStreamBase.SmallResponse - 768)
{
    protected override Lock.Scope Enter() => frame.Previous is null ? default : frame.Previous.Enter();

    protected override IEnumerable<bool> WriteInSteps()
    {
        Writer.WriteStartObject();
        WireToJson.WriteFields(Writer, frame.EncodeHead(), WatchResponse.Descriptor);
        if (frame.Count > 0)
        {
            Writer.WriteStartArray("events"u8);
            for (int index = 0; index < frame.Count; index++)
            {
                Writer.WriteStartObject();
                if (frame[index].Change.IsDelete)
                {
                    Writer.WriteString("type"u8, "DELETE"u8);
                }

                Writer.WritePropertyName("kv"u8);
                for (int sent = 0; WritePair(RowCodec.Decode(frame[index].Pair), keysOnly: false, ref sent);)
                {
                    yield return true;
                }

                for (int sent = 0; WritePrevious(frame.PreviousOf(frame[index]), ref sent);)
                {
                    yield return true;
                }

                Writer.WriteEndObject();
                yield return true;
            }

            Writer.WriteEndArray();
        }

        Writer.WriteEndObject();
    }

    /// <summary>
    /// Writes an event's field prev_kv, the key-value pair before the change, or the next piece of that field. It writes nothing
    /// if the pair is empty. Returns true if more of the field is left.
    /// </summary>
    private bool WritePrevious(ReadOnlySpan<byte> pair, ref int sent)
    {
        if (!pair.IsEmpty && sent == 0)
        {
            Writer.WritePropertyName("prev_kv"u8);
        }

        return !pair.IsEmpty && WritePair(RowCodec.Decode(pair), keysOnly: false, ref sent);
    }
}
