using Google.Protobuf;
using Quorate.Http.Http2;
using Quorate.Protocol;
using Quorate.Protocol.Locks;

namespace Quorate.Server.Tests.Api.Http2;

/// <summary>What a client may do that clients' libraries do not (RFC 9113).</summary>
public sealed class Http2ConnectionTests(Http2ConnectionTests.Running running) : IClassFixture<Http2ConnectionTests.Running>
{
    private const ushort HeaderTable = 1;
    private const ushort InitialWindow = 4;
    private const string Put = "/etcdserverpb.KV/Put";
    private const string Range = "/etcdserverpb.KV/Range";

    [Fact]
    public void Not_a_byte_more_is_sent_than_the_client_takes()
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
    public void A_client_without_a_table_reads_the_same_fields()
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
    public void A_good_answer_ends_in_the_same_way_whoever_gives_it()
    {
        using FrameClient client = Connect();
        client.Call(1, "/etcdserverpb.Cluster/MemberList", new MemberListRequest());
        client.ReadToFields();
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
    }

    [Fact]
    public void A_request_may_come_in_pieces()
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
    public void A_stream_that_ends_within_a_message_fails()
    {
        using FrameClient client = Connect();
        client.Send(FrameType.Headers, FrameFlags.EndHeaders, 1, Head("/etcdserverpb.Watch/Watch"));
        client.Send(FrameType.Data, FrameFlags.EndStream, 1, 0, 0, 0, 0, 9, 1);
        Assert.EndsWith("grpc-status: 13, grpc-message: unexpected EOF", client.ReadToFields().Fields);
    }

    [Fact]
    public void A_deadline_that_passes_has_the_same_words_everywhere()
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
    public void A_timeout_that_is_none_or_is_over_is_told(string timeout, string status, int code, string message)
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
    public void An_answer_names_the_form_of_messages_as_the_request_does(string asked, string told)
    {
        using FrameClient client = Connect();
        client.Call(1, asked, Range, new RangeRequest { Key = ByteString.CopyFromUtf8("none") });
        Assert.Contains($"content-type: {told}", client.ReadToFields().Fields + ",");
        Assert.Equal("grpc-status: 0, grpc-message: ", client.ReadToFields().Fields);
        client.Call(3, asked, "/etcdserverpb.KV/None", new RangeRequest());
        Assert.Contains($"content-type: {told}, grpc-status: 12", client.ReadToFields().Fields);
    }

    [Fact]
    public void What_a_client_gives_up_does_not_hold_the_others()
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
    public void A_client_that_pings_without_need_is_disconnected()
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

        (FrameType told, _, _, byte[] payload) = client.Read();
        Assert.Equal((FrameType.GoAway, EnhanceYourCalm, "too_many_pings"),
            (told, payload[7], System.Text.Encoding.ASCII.GetString(payload, 8, payload.Length - 8)));
    }

    [Theory]
    [InlineData((int)FrameType.Data, 0u, 1)] // data of no stream
    [InlineData((int)FrameType.Data, 5u, 1)] // data of a stream that was not opened
    [InlineData((int)FrameType.Headers, 2u, 1)] // a number that is the server's
    [InlineData((int)FrameType.Ping, 0u, 6)] // of a wrong length
    [InlineData((int)FrameType.Continuation, 1u, 1)] // of nothing
    [InlineData((int)FrameType.PushPromise, 1u, 1)]
    [InlineData((int)FrameType.Headers, 1u, 9)] // fields that cannot be read
    public void What_breaks_the_protocol_ends_the_connection_with_the_reason(int type, uint stream, int error)
    {
        using FrameClient client = Connect();
        client.Send((FrameType)type, FrameFlags.EndHeaders, stream, 0x80);
        (FrameType told, _, _, byte[] payload) = client.Read();
        Assert.Equal((FrameType.GoAway, error), (told, payload[7]));
        Assert.Throws<EndOfStreamException>(() => { client.Read(); });
    }

    private static byte[] Head(string path) =>
        [0x83, 0x86, 0x04, (byte)path.Length, .. System.Text.Encoding.ASCII.GetBytes(path), 0x0f, 0x10, 16,
            .. "application/grpc"u8];

    private FrameClient Connect(params (ushort Key, uint Value)[] settings) => new(running.Server.Connect("h2"), settings);

    public sealed class Running : IAsyncLifetime
    {
        public TestServer Server { get; private set; } = null!;

        public async ValueTask InitializeAsync() => Server = await TestServer.StartAsync();

        public ValueTask DisposeAsync() => Server.DisposeAsync();
    }
}
