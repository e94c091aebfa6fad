using System.Buffers.Binary;
using System.IO.Compression;
using System.Net.Http.Headers;
using Google.Protobuf;
using Quorate.Protocol;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>A response is compressed only if the request was, whatever encodings the client accepts (spec 03 §9).</summary>
public sealed class CompressionTests : IAsyncLifetime
{
    private static readonly string s_value = new('x', 10_000);

    private TestServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _server.Keys.Put(new PutRequest { Key = Bytes("a"), Value = Bytes(s_value) });
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("gzip", true)]
    [InlineData("identity", false)]
    [InlineData(null, false)]
    public async Task A_response_is_compressed_only_if_the_request_was(string? encoding, bool isCompressed)
    {
        using HttpResponseMessage range = await CallAsync("KV/Range", encoding, new RangeRequest { Key = Bytes("a") });
        RangeResponse list = await ReadAsync(range, isCompressed, RangeResponse.Parser);
        Assert.Equal(s_value, Assert.Single(list.Kvs).Value.ToStringUtf8());

        using HttpResponseMessage put = await CallAsync("KV/Put", encoding,
            new PutRequest { Key = Bytes("b"), Value = Bytes(s_value) });
        Assert.Equal(3, (await ReadAsync(put, isCompressed, PutResponse.Parser)).Header.Revision);

        using HttpResponseMessage renewal = await CallAsync("Lease/LeaseKeepAlive", encoding,
            new LeaseKeepAliveRequest { ID = 9 });
        Assert.Equal(9, (await ReadAsync(renewal, isCompressed, LeaseKeepAliveResponse.Parser)).ID);

        using HttpResponseMessage watch = await CallAsync("Watch/Watch", encoding,
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("a"), StartRevision = 1 } });
        Assert.True((await ReadAsync(watch, isCompressed, WatchResponse.Parser)).Created);
        WatchResponse replayed = await ReadAsync(watch, isCompressed, WatchResponse.Parser);
        Assert.Equal(s_value, Assert.Single(replayed.Events).Kv.Value.ToStringUtf8());
    }

    [Fact]
    public async Task A_request_with_an_unknown_grpc_encoding_is_rejected_with_an_error_that_names_the_encoding()
    {
        using HttpResponseMessage answer = await CallAsync("KV/Range", "snappy", new RangeRequest { Key = Bytes("a") });
        Assert.Equal(("12", "grpc: Decompressor is not installed for grpc-encoding \"snappy\""),
            (Assert.Single(answer.Headers.GetValues("grpc-status")), Assert.Single(answer.Headers.GetValues("grpc-message"))));
        Assert.Equal("identity,gzip", string.Join(',', answer.Headers.GetValues("grpc-accept-encoding")));
    }

    private async Task<HttpResponseMessage> CallAsync(string method, string? encoding, IMessage request)
    {
        bool isCompressed = encoding is not (null or "identity");
        byte[] message = request.ToByteArray();
        if (isCompressed)
        {
            using var compressed = new MemoryStream();
            using (var gzip = new GZipStream(compressed, CompressionLevel.Fastest))
            {
                gzip.Write(message);
            }

            message = compressed.ToArray();
        }

        byte[] body = new byte[5 + message.Length];
        body[0] = isCompressed ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt32BigEndian(body.AsSpan(1), message.Length);
        message.CopyTo(body, 5);
        var content = new ByteArrayContent(body);
        content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        var call = new HttpRequestMessage(HttpMethod.Post, $"/etcdserverpb.{method}")
        {
            Content = content,
            Version = new Version(2, 0),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        call.Headers.Add("grpc-accept-encoding", "identity,gzip");
        if (encoding is not null)
        {
            call.Headers.Add("grpc-encoding", encoding);
        }

        return await _server.Http2.SendAsync(call, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>Reads the next message of a response.</summary>
    private static async Task<T> ReadAsync<T>(HttpResponseMessage answer, bool isCompressed, MessageParser<T> parser)
        where T : IMessage<T>
    {
        Assert.Equal(isCompressed, answer.Headers.TryGetValues("grpc-encoding", out IEnumerable<string>? encodings)
            && encodings.Single() == "gzip");
        Stream body = await answer.Content.ReadAsStreamAsync();
        byte[] prefix = new byte[5];
        await body.ReadExactlyAsync(prefix);
        Assert.Equal(isCompressed ? 1 : 0, prefix[0]);
        byte[] message = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
        await body.ReadExactlyAsync(message);
        if (!isCompressed)
        {
            return parser.ParseFrom(message);
        }

        using var gzip = new GZipStream(new MemoryStream(message), CompressionMode.Decompress);
        return parser.ParseFrom(gzip);
    }
}
