using System.Buffers;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Http.Rpc;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.Json;
using Quorate.Server.Api.Gateway;
using Quorate.Server.Api.Services;
using Quorate.Simulation.Disks;

namespace Quorate.Server.Tests.Api;

/// <summary>Tests that encoding a large response in chunks gives the same result as encoding it all at once.</summary>
public sealed class LargeResponseTests : IDisposable
{
    private readonly Backend _backend = Backend.Open(new SimulatedDisk(1).Mount(), "/db");
    private readonly LazyResponse _response;

    public LargeResponseTests()
    {
        var keyspace = new Keyspace(_backend, new Lessor(_backend, new FakeTimeProvider(), 1));
        var random = new Random(1);
        ByteString first = ByteString.CopyFromUtf8("k"), end = ByteString.CopyFromUtf8("l");
        int[] sizes = [0, 1, 200, KvJsonWriter.PieceSize - 1, KvJsonWriter.PieceSize, (2 * KvJsonWriter.PieceSize) + 1];
        foreach ((int keySize, int valueSize) in sizes.SelectMany(key => sizes.Select(value => (key, value))))
        {
            byte[] key = new byte[keySize + 1], value = new byte[valueSize];
            random.NextBytes(key);
            random.NextBytes(value);
            key[0] = (byte)'k';
            keyspace.Put(new PutRequest { Key = ByteString.CopyFrom(key), Value = ByteString.CopyFrom(value) });
        }

        var nested = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestRange = new RangeRequest { Key = first, RangeEnd = end, KeysOnly = true, Limit = 20 } },
                new RequestOp { RequestRange = new RangeRequest { Key = end } },
                new RequestOp { RequestTxn = new TxnRequest() },
                new RequestOp(),
            },
        };
        _response = (LazyResponse)keyspace.Write(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = first, PrevKv = true } },
                new RequestOp { RequestTxn = nested },
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = first, RangeEnd = end, PrevKv = true } },
            },
        }, hasCaller: true);
        _response.Plan();
    }

    public void Dispose()
    {
        _response.Dispose();
        _backend.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(16 * 1024)]
    [InlineData(1 << 24)]
    public void A_gRPC_response_is_encoded_to_the_same_bytes_for_every_chunk_size(int pieceSize)
    {
        var body = new KvResponseBody(_response);
        byte[] bytes = new byte[body.Size];
        body.Fill(bytes.AsSpan(0, 100_000));
        body.Restart();
        for (int from = 0; from < bytes.Length; from += pieceSize)
        {
            body.Fill(bytes.AsSpan(from, Math.Min(pieceSize, bytes.Length - from)));
        }

        Assert.True(bytes.AsSpan(MessagePrefix.Length).SequenceEqual(_response.ToMessage().ToByteArray()));
    }

    [Fact]
    public void The_JSON_response_is_written_in_small_chunks_even_for_large_keys_and_values()
    {
        ArrayBufferWriter<byte> inPieces = new(), whole = new();
        using var writer = new Utf8JsonWriter(inPieces, GatewayMethod.JsonOptions);
        using var wholeWriter = new Utf8JsonWriter(whole, GatewayMethod.JsonOptions);
        var json = new KvJsonWriter(writer, _response);
        for (int before = 0; json.WritePiece(); before = inPieces.WrittenCount)
        {
            Assert.InRange(inPieces.WrittenCount - before, 1, 4 * KvJsonWriter.PieceSize);
        }

        WireToJson.Write(wholeWriter, _response.ToMessage());
        wholeWriter.Flush();
        Assert.Equal(Encoding.UTF8.GetString(whole.WrittenSpan), Encoding.UTF8.GetString(inPieces.WrittenSpan));
    }
}
