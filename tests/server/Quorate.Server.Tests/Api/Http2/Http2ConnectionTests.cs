using Google.Protobuf;
using Quorate.Http.Http2;
using Quorate.Protocol;
using Quorate.Protocol.Locks;

namespace Quorate.Server.Tests.Api.Http2;

/// <summary>The server handles unusual and invalid HTTP/2 frames that client libraries do not send (RFC 9113).</summary>
public sealed class Http2ConnectionTests(Http2ConnectionTests.Running running) : IClassFixture<Http2ConnectionTests.Running>
{
    private const ushort HeaderTable = 1;
    private const ushort InitialWindow = 4;
    private const string Put = "/etcdserverpb.KV/Put";
    private const string Range = "/etcdserverpb.KV/Range";

    [Fact]
    public void The_server_never_exceeds_the_clients_flow_control_window()
    {
        using FrameClient client = Connect((InitialWindow, 10));
        client.Call(1, Put, new PutRequest
        {
            Key = ByteString.CopyFromUtf8("large"),
            Value = ByteString.CopyFrom(new byte[15_000])
        });
        Assert.Equal((0, ":status: 200, content-type: application/grpc"), client.ReadToFields());
        Assert.Equal(10, client.Read().Payload.Length);
        client.Send(FrameType.WindowUpdate, FrameFlags.None, 1, FrameClient.Bytes(1 << 20));
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);

        client.Call(3, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("large") });
        client.ReadToFields();
        Assert.Equal(10, client.Read().Payload.Length);
        client.Send(FrameType.WindowUpdate, FrameFlags.None, 3, FrameClient.Bytes(9_000));
        client.Send(FrameType.Ping, FrameFlags.None, 0, new byte[8]);
        int received = 0;
        while (received < 9_000)
        {
            (FrameType type, _, _, byte[] payload) = client.Read();
            received += type == FrameType.Data ? payload.Length : 0;
        }

        Assert.Equal(9_000, received);
        client.Send(FrameType.WindowUpdate, FrameFlags.None, 3, FrameClient.Bytes(1 << 20));
        (int data, string fields) = client.ReadToFields();
        Assert.InRange(data, 6_000, 6_100);
        Assert.Equal("grpc-status: 0, grpc-message: ", fields);
    }

    [Fact]
    public void A_client_with_an_HPACK_table_size_of_zero_can_decode_the_headers_of_repeated_calls()
    {
        using FrameClient client = Connect((HeaderTable, 0));
        for (uint stream = 1; stream < 7; stream += 2)
        {
            client.Call(stream, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("none") });
            Assert.Equal(":status: 200, content-type: application/grpc", client.ReadToFields().Fields);
            Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
        }
    }

    [Fact]
    public void A_successful_MemberList_ends_with_the_same_trailers_as_a_KV_call()
    {
        using FrameClient client = Connect();
        client.Call(1, "/etcdserverpb.Cluster/MemberList", new MemberListRequest());
        client.ReadToFields();
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
    }

    [Fact]
    public void A_request_may_be_split_across_many_frames()
    {
        using FrameClient client = Connect();
        byte[] head = Head(Range);
        client.Send(FrameType.Headers, FrameFlags.None, 1, head[..7]);
        client.Send(FrameType.Continuation, FrameFlags.None, 1, head[7..9]);
        client.Send(FrameType.Continuation, FrameFlags.EndHeaders, 1, head[9..]);
        client.Send(FrameType.Data, FrameFlags.None, 1, 0, 0);
        client.Send(FrameType.Data, FrameFlags.Padded, 1, 2, 0, 0, 3, 0xff, 0xff);
        client.Send(FrameType.Data, FrameFlags.None, 1, 0x0a, 1);
        client.Send(FrameType.Data, FrameFlags.EndStream, 1, (byte)'a');
        Assert.Equal(":status: 200, content-type: application/grpc", client.ReadToFields().Fields);
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
    }

    [Fact]
    public void A_request_stream_that_ends_within_a_gRPC_message_fails_with_unexpected_EOF()
    {
        using FrameClient client = Connect();
        client.Send(FrameType.Headers, FrameFlags.EndHeaders, 1, Head("/etcdserverpb.Watch/Watch"));
        client.Send(FrameType.Data, FrameFlags.EndStream, 1, 0, 0, 0, 0, 9, 1);
        Assert.EndsWith("grpc-status: 13, grpc-message: unexpected EOF", client.ReadToFields().Fields);
    }

    [Fact]
    public void A_waiting_lock_request_fails_at_its_deadline_with_context_deadline_exceeded()
    {
        const string Lock = "/v3lockpb.Lock/Lock";
        var request = new LockRequest { Name = ByteString.CopyFromUtf8("held") };
        using FrameClient client = Connect();
        client.Call(1, Lock, request);
        client.ReadToFields();
        client.ReadToFields();
        client.Call(3, Lock, request, ("grpc-timeout", "10m"));
        Assert.EndsWith("grpc-status: 4, grpc-message: context deadline exceeded", client.ReadToFields().Fields);
    }

    [Theory]
    [InlineData("1", "400", 13, "malformed grpc-timeout: transport: timeout string is too short: \"1\"")]
    [InlineData("123456789m", "400", 13, "malformed grpc-timeout: transport: timeout string is too long: \"123456789m\"")]
    [InlineData("10X", "400", 13, "malformed grpc-timeout: transport: timeout unit is not recognized: \"10X\"")]
    [InlineData("10 S", "400", 13, "malformed grpc-timeout: strconv.ParseInt: parsing \"10 \": invalid syntax")]
    [InlineData("0S", "200", 4, "context deadline exceeded")]
    [InlineData("-5S", "200", 4, "context deadline exceeded")]
    public void A_call_is_rejected_if_its_grpc_timeout_header_is_malformed_or_not_positive(
        string timeout, string status, int code, string message)
    {
        using FrameClient client = Connect();
        client.Call(1, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("none") }, ("grpc-timeout", timeout));
        string fields = client.ReadToFields().Fields;
        Assert.StartsWith($":status: {status}, ", fields);
        Assert.Contains($"content-type: application/grpc, grpc-status: {code}, grpc-message: {message}", fields);
    }

    [Theory]
    [InlineData("application/grpc+proto", "application/grpc+proto")]
    [InlineData("application/grpc;x=1", "application/grpc+x=1")]
    [InlineData("application/grpc+", "application/grpc")]
    public void A_response_has_the_same_gRPC_content_type_suffix_as_its_request(string requested, string expected)
    {
        using FrameClient client = Connect();
        client.Call(1, requested, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("none") });
        Assert.Contains($"content-type: {expected}", client.ReadToFields().Fields + ",");
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
        client.Call(3, requested, "/etcdserverpb.KV/None", new RangeRequest());
        Assert.Contains($"content-type: {expected}, grpc-status: 12", client.ReadToFields().Fields);
    }

    [Fact]
    public void New_HTTP2_streams_still_work_after_the_client_has_reset_many_streams()
    {
        using FrameClient client = Connect((InitialWindow, 0));
        for (uint stream = 1; stream < 200; stream += 2)
        {
            client.Call(stream, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("none") });
            client.Send(FrameType.Reset, FrameFlags.None, stream, 0, 0, 0, 8);
        }

        client.Call(201, "/etcdserverpb.KV/None", new RangeRequest());
        (FrameType Type, FrameFlags, uint Stream, byte[]) frame;
        do
        {
            frame = client.Read();
        }
        while (frame.Stream != 201);
        Assert.Equal(FrameType.Headers, frame.Type);
    }

    [Fact]
    public void A_client_that_pings_too_often_is_disconnected()
    {
        const int First = 4, EnhanceYourCalm = 11;
        using FrameClient client = Connect();
        for (int ping = 0; ping < First; ping++)
        {
            client.Send(FrameType.Ping, FrameFlags.None, 0, new byte[8]);
        }

        for (int ping = 1; ping < First; ping++)
        {
            Assert.Equal(FrameType.Ping, client.Read().Type);
        }

        (FrameType received, _, _, byte[] payload) = client.Read();
        Assert.Equal((FrameType.GoAway, EnhanceYourCalm, "too_many_pings"),
            (received, payload[7], System.Text.Encoding.ASCII.GetString(payload, 8, payload.Length - 8)));
    }

    [Theory]
    [InlineData((int)FrameType.Data, 0u, 1)] // DATA on stream 0
    [InlineData((int)FrameType.Headers, 2u, 1)] // an even stream id, which only servers may use
    [InlineData((int)FrameType.Ping, 0u, 6)] // a PING with the wrong length
    [InlineData((int)FrameType.Continuation, 1u, 1)] // CONTINUATION without HEADERS
    [InlineData((int)FrameType.PushPromise, 1u, 1)]
    [InlineData((int)FrameType.Headers, 1u, 9)] // invalid HPACK
    public void A_protocol_violation_closes_the_connection_with_a_GOAWAY_error_code(int type, uint stream, int error)
    {
        using FrameClient client = Connect();
        client.Send((FrameType)type, FrameFlags.EndHeaders, stream, 0x80);
        (FrameType received, _, _, byte[] payload) = client.Read();
        Assert.Equal((FrameType.GoAway, error), (received, payload[7]));
        Assert.Throws<EndOfStreamException>(() => { client.Read(); });
    }

    private static byte[] Head(string path) =>
        [0x83, 0x86, 0x04, (byte)path.Length, .. System.Text.Encoding.ASCII.GetBytes(path), 0x0f, 0x10, 16,
            .. "application/grpc"u8];

    private FrameClient Connect(params (ushort Key, uint Value)[] settings) => new(running.Server.Connect(), settings);

    public sealed class Running : IAsyncLifetime
    {
        internal TestServer Server { get; private set; } = null!;

        public async ValueTask InitializeAsync() => Server = await TestServer.StartAsync();

        public ValueTask DisposeAsync() => Server.DisposeAsync();
    }
}
