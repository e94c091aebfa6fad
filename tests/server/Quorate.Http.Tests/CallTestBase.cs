using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>Base class for tests that call the test service <see cref="Calls"/> by sending raw HTTP/2 frames.</summary>
public abstract class CallTestBase : IAsyncDisposable
{
    private protected const string StatusOk = "grpc-status=0";
    private protected const string Refused = $"grpc-status=8 grpc-message={MemoryBudget.ShortageText}";

    private readonly List<TestConnection> _connections = [];
    private HpackDecoder _decoder = new();

    private protected Calls Service { get; } = new();

    /// <summary>
    /// Tracks how much of the server's memory and processor time each client uses. A new value affects only connections that are
    /// opened afterwards.
    /// </summary>
    private protected Accounts Accounts { get; set; } = new(256 << 20);

    private protected Http2Limits Limits { get; set; } = new();

    private protected ConnectionLimit? ConnectionLimit { get; set; }

    /// <summary>The connection that was opened last.</summary>
    private protected TestConnection Client => _connections[^1];

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        Task closing = Task.WhenAll(_connections.Select(connection => connection.DisposeAsync().AsTask()));
        await ReleaseUntilAsync(closing);
        await closing;
    }

    /// <summary>
    /// Sends a request body in as many DATA frames as needed. The body must fit into the stream's flow control window.
    /// </summary>
    private protected async Task SendBodyAsync(uint stream, byte[] body, bool isLast = true)
    {
        for (int sent = 0; sent < body.Length; sent += Http2Frame.MaxPayload)
        {
            int end = Math.Min(body.Length, sent + Http2Frame.MaxPayload);
            await SendAsync(FrameType.Data, isLast && end == body.Length ? FrameFlags.EndStream : 0, stream, body[sent..end]);
        }
    }

    private protected Task OpenAsync(uint stream, string path, params (string Name, string Value)[] metadata) =>
        SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream, Head(path, metadata));

    private protected Task CancelAsync(uint stream) => SendAsync(FrameType.Reset, 0, stream, 0, 0, 0, 8);

    /// <summary>
    /// Sends an empty Put request and expects success. When this returns, the server has processed all earlier HTTP/2 frames.
    /// </summary>
    private protected async Task PutAsync(uint stream)
    {
        await CallAsync(stream, Put, new PutRequest());
        Assert.Contains(StatusOk, await TrailersAsync(stream));
    }

    /// <summary>Opens a connection.</summary>
    private protected async Task BeginAsync(uint window = 1 << 20, int unreadLimit = 0, GrpcMethod? only = null,
        byte[]? settings = null)
    {
        _decoder = new HpackDecoder();
        _connections.Add(new TestConnection(head => head.Find("content-type") is null ? null : only ?? Service.Find(head),
            Limits, Accounts, unreadLimit, ConnectionLimit));
        byte[] setting = [0, 4, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(setting.AsSpan(2), window);
        settings ??= setting;
        await Client.SendAsync([.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(FrameType.Settings, 0, 0, settings)]);
        await SendAsync(FrameType.WindowUpdate, 0, 0, 0x3f, 0, 0, 0);
    }

    private protected Task SendAsync(FrameType type, FrameFlags flags, uint stream, params byte[] payload) =>
        Client.SendAsync(Frame(type, flags, stream, payload));

    private protected async Task CallAsync(uint stream, string path, IMessage request)
    {
        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream, Head(path));
        await SendAsync(FrameType.Data, FrameFlags.EndStream, stream, Message(request));
    }

    private protected async Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)> NextAsync(FrameType? type = null)
    {
        while (true)
        {
            (FrameType Type, byte Flags, uint Stream, byte[] Payload) frame = await Client.ReceiveAsync()
                ?? throw new InvalidOperationException("the connection has ended");
            if (type is null || frame.Type == type)
            {
                return frame;
            }

            if (frame.Type == FrameType.Headers)
            {
                // Decode even the HEADERS frames that the test ignores, to keep the client's HPACK table in sync with the
                // server's.
                Fields(frame.Payload);
            }
        }
    }

    /// <summary>Waits for the end of a call and returns its trailers.</summary>
    private protected async Task<string> TrailersAsync(uint stream)
    {
        while (true)
        {
            (_, byte flags, uint of, byte[] payload) = await NextAsync(FrameType.Headers);
            string fields = Fields(payload);
            if (of == stream && (flags & (byte)FrameFlags.EndStream) != 0)
            {
                return fields;
            }
        }
    }

    private protected string Fields(byte[] payload)
    {
        List<HeaderField> fields = [];
        _decoder.Decode(payload, fields);
        return string.Join(' ', fields.Select(field => $"{field.Name}={field.Value}"));
    }

    /// <summary>
    /// Repeatedly unblocks all calls that are blocked in the test service's Wait method, until the given task is done.
    /// </summary>
    private protected async Task ReleaseUntilAsync(Task done)
    {
        while (!done.IsCompleted)
        {
            Service.Release();
            await Task.WhenAny(done, Task.Delay(1));
        }
    }
}
