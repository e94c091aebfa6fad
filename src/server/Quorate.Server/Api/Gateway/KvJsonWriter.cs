using System.Text.Json;
using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.Json;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Writes a response of the KV service as JSON, piece by piece. It reads the key-value pairs directly from the database's pages,
/// so the response is never in memory as a whole.
/// </summary>
internal sealed class KvJsonWriter(Utf8JsonWriter writer, LazyResponse response) : PiecewiseJsonWriter(writer, PieceSize)
{
    /// <summary>
    /// The approximate size in bytes of a piece of JSON. The caller flushes each piece to the client before it writes the next.
    /// </summary>
    public const int PieceSize = 32 * 1024;

    protected override Lock.Scope Enter() => response.Read.Enter();

    protected override IEnumerable<bool> WriteInSteps() => WriteMessage(response.Message);

    private IEnumerable<bool> WriteMessage(IMessage part)
    {
        Writer.WriteStartObject();
        IEnumerable<bool> steps = part switch
        {
            RangeResponse range => WriteRange(range),
            PutResponse put => WritePut(put),
            DeleteRangeResponse delete => WriteDelete(delete),
            _ => WriteTxn((TxnResponse)part),
        };
        foreach (bool step in steps)
        {
            yield return step;
        }

        Writer.WriteEndObject();
        yield return true;
    }

    private IEnumerable<bool> WriteRange(RangeResponse range)
    {
        WriteHeader(range.Header);
        foreach (bool step in WritePairs("kvs", range))
        {
            yield return step;
        }

        WriteFlag("more"u8, range.More);
        WriteNumber("count"u8, range.Count);
    }

    private IEnumerable<bool> WritePut(PutResponse put)
    {
        WriteHeader(put.Header);
        return WritePairs("prev_kv", put, isArray: false);
    }

    private IEnumerable<bool> WriteDelete(DeleteRangeResponse delete)
    {
        WriteHeader(delete.Header);
        WriteNumber("deleted"u8, delete.Deleted);
        return WritePairs("prev_kvs", delete);
    }

    private IEnumerable<bool> WriteTxn(TxnResponse txn)
    {
        WriteHeader(txn.Header);
        WriteFlag("succeeded"u8, txn.Succeeded);
        if (txn.Responses.Count == 0)
        {
            yield break;
        }

        Writer.WriteStartArray("responses"u8);
        foreach (ResponseOp operation in txn.Responses)
        {
            Writer.WriteStartObject();
            if (LazyResponse.ResultOf(operation) is { } result)
            {
                Writer.WritePropertyName(ResponseOp.Descriptor.FindFieldByNumber((int)operation.ResponseCase).Name);
                foreach (bool step in WriteMessage(result))
                {
                    yield return step;
                }
            }

            Writer.WriteEndObject();
        }

        Writer.WriteEndArray();
    }

    private IEnumerable<bool> WritePairs(string name, IMessage part, bool isArray = true)
    {
        if (response.RowsOf(part) is not { Count: > 0 } rows)
        {
            yield break;
        }

        Writer.WritePropertyName(name);
        if (isArray)
        {
            Writer.WriteStartArray();
        }

        for (RowCursor cursor = rows.Start; cursor.HasRow; cursor.MoveNext())
        {
            for (int sent = 0; WritePair(RowCodec.Decode(cursor.Row.Span), rows.KeysOnly, ref sent);)
            {
                yield return true;
            }

            yield return true;
        }

        if (isArray)
        {
            Writer.WriteEndArray();
        }
    }

    private void WriteHeader(ResponseHeader header)
    {
        Writer.WritePropertyName("header"u8);
        WireToJson.Write(Writer, header);
    }

    private void WriteFlag(ReadOnlySpan<byte> name, bool value)
    {
        if (value)
        {
            Writer.WriteBoolean(name, true);
        }
    }
}
