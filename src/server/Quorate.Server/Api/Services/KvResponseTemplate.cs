using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.Wire;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The protobuf encoding of a KV response, including gRPC's prefix, with gaps where its key-value pairs belong. The encoded
/// lengths already include the pairs, so the sender can copy those into the gaps straight from the database.
/// </summary>
internal sealed class KvResponseTemplate
{
    private const int NumberType = 0;
    private const int BytesType = 2;

    private readonly LazyResponse _response;
    private byte[] _bytes = new byte[96];
    private int _length = MessagePrefix.Length;

    /// <exception cref="RpcException">The message is too large for gRPC.</exception>
    public KvResponseTemplate(LazyResponse response)
    {
        _response = response;
        MessageSize = SizeOf(response, response.Message);
        if (MessageSize > int.MaxValue)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                $"trying to send message larger than max ({MessageSize} vs. {int.MaxValue})"));
        }

        MessagePrefix.Write(_bytes, (int)MessageSize);
        Write(response.Message);
    }

    /// <summary>The size of the whole message with its pairs but without gRPC's prefix, in bytes.</summary>
    public long MessageSize { get; }

    public ReadOnlySpan<byte> Bytes => _bytes.AsSpan(0, _length);

    public List<Gap> Gaps { get; } = new(1);

    /// <summary>
    /// Returns the encoded size in bytes of <c>part</c>, including its key-value pairs. The part is the response's message or a
    /// message nested in it.
    /// </summary>
    public static long SizeOf(LazyResponse response, IMessage? part)
    {
        long size = part is null ? 0 : response.RowsOf(part)?.Size ?? 0;
        switch (part)
        {
            case ResponseHeader header:
                return SizeOf(header);
            case RangeStreamResponse streamed:
                return Nested(SizeOf(response, streamed.RangeResponse));
            case RangeResponse { Header: null }:
                return size;
            case RangeResponse range:
                return size + Nested(SizeOf(range.Header)) + (range.More ? 2 : 0) + WireFieldWriter.FieldSize((ulong)range.Count);
            case PutResponse put:
                return size + Nested(SizeOf(put.Header));
            case DeleteRangeResponse delete:
                return size + Nested(SizeOf(delete.Header)) + WireFieldWriter.FieldSize((ulong)delete.Deleted);
            case ResponseOp operation when LazyResponse.ResultOf(operation) is { } result:
                return Nested(SizeOf(response, result));
            case TxnResponse txn:
                foreach (ResponseOp operation in txn.Responses.Items())
                {
                    size += Nested(SizeOf(response, operation));
                }

                return size + Nested(SizeOf(txn.Header)) + (txn.Succeeded ? 2 : 0);
            default:
                return 0;
        }
    }

    private static int SizeOf(ResponseHeader header) => WireFieldWriter.FieldSize(header.ClusterId)
        + WireFieldWriter.FieldSize(header.MemberId) + WireFieldWriter.FieldSize((ulong)header.Revision)
        + WireFieldWriter.FieldSize(header.RaftTerm);

    private static long Nested(long size) => 1 + Varint.SizeOf((ulong)size) + size;

    private static byte Tag(int field, int type) => (byte)((field << 3) | type);

    private void Write(IMessage part)
    {
        switch (part)
        {
            case ResponseHeader header:
                WriteNumber(ResponseHeader.ClusterIdFieldNumber, header.ClusterId);
                WriteNumber(ResponseHeader.MemberIdFieldNumber, header.MemberId);
                WriteNumber(ResponseHeader.RevisionFieldNumber, (ulong)header.Revision);
                WriteNumber(ResponseHeader.RaftTermFieldNumber, header.RaftTerm);
                break;
            case RangeStreamResponse streamed:
                WriteNested(RangeStreamResponse.RangeResponseFieldNumber, streamed.RangeResponse);
                break;
            case RangeResponse { Header: null }:
                LeaveGap(RangeResponse.KvsFieldNumber, part);
                break;
            case RangeResponse range:
                WriteNested(RangeResponse.HeaderFieldNumber, range.Header);
                LeaveGap(RangeResponse.KvsFieldNumber, range);
                WriteNumber(RangeResponse.MoreFieldNumber, range.More ? 1UL : 0);
                WriteNumber(RangeResponse.CountFieldNumber, (ulong)range.Count);
                break;
            case PutResponse put:
                WriteNested(PutResponse.HeaderFieldNumber, put.Header);
                LeaveGap(PutResponse.PrevKvFieldNumber, put);
                break;
            case DeleteRangeResponse delete:
                WriteNested(DeleteRangeResponse.HeaderFieldNumber, delete.Header);
                WriteNumber(DeleteRangeResponse.DeletedFieldNumber, (ulong)delete.Deleted);
                LeaveGap(DeleteRangeResponse.PrevKvsFieldNumber, delete);
                break;
            case ResponseOp operation when LazyResponse.ResultOf(operation) is { } result:
                WriteNested((int)operation.ResponseCase, result);
                break;
            case TxnResponse txn:
                WriteNested(TxnResponse.HeaderFieldNumber, txn.Header);
                WriteNumber(TxnResponse.SucceededFieldNumber, txn.Succeeded ? 1UL : 0);
                foreach (ResponseOp operation in txn.Responses.Items())
                {
                    WriteNested(TxnResponse.ResponsesFieldNumber, operation);
                }

                break;
        }
    }

    private void WriteNumber(int field, ulong value) => _length += WireFieldWriter.Field(Room(), Tag(field, NumberType), value);

    private void WriteNested(int field, IMessage part)
    {
        _length += WireFieldWriter.Prefix(Room(), Tag(field, BytesType), (int)SizeOf(_response, part));
        Write(part);
    }

    private void LeaveGap(int field, IMessage part)
    {
        if (_response.RowsOf(part) is { Count: > 0 } rows)
        {
            Gaps.Add(new Gap(_length, Tag(field, BytesType), rows));
        }
    }

    private Span<byte> Room()
    {
        if (_bytes.Length - _length < WireFieldWriter.MaxField)
        {
            Array.Resize(ref _bytes, 2 * _bytes.Length);
        }

        return _bytes.AsSpan(_length);
    }

    /// <param name="Offset">The position in <see cref="Bytes"/> at which the gap's key-value pairs are to be inserted.</param>
    /// <param name="Tag">The protobuf field tag that must be written before each of these pairs.</param>
    public readonly record struct Gap(int Offset, byte Tag, ResponseRows Rows);
}
