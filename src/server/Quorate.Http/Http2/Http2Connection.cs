using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Diagnostics.Threads;

namespace Quorate.Http.Http2;

/// <summary>
/// The server side of an HTTP/2 connection (RFC 9113). gRPC calls are handled without ASP.NET: the thread that reads a call, or
/// the one that completes its result, also writes the response. All other requests go to ASP.NET.
/// </summary>
internal sealed partial class Http2Connection
{
    /// <summary>The flow-control windows for the client's data in bytes: per stream, and for the whole connection.</summary>
    public const int StreamWindow = 1 << 20;
    public const int ConnectionWindow = 4 << 20;

    private const int DefaultWindow = 65_535;
    private const int MaxFrame = 16_384;
    private const int FrameHeader = 9;
    private const int FirstInput = 4096;
    private const int MaxInput = 64 * 1024;

    /// <summary>
    /// After this many frames without waiting, the connection queues behind the other work of the thread pool. Otherwise a client
    /// that never stops sending would keep a thread for itself.
    /// </summary>
    private const int FramesPerTurn = 160;

    private readonly IByteChannel _channel;
    private readonly Http2Server _server;
    private readonly ConnectionContext _context;
    private byte[] _input = new byte[FirstInput];
    private int _start;
    private int _end;
    private int _framesInTurn;
    private bool _hasSettings;

    public Http2Connection(ConnectionContext context, IByteChannel channel, Http2Server server)
    {
        _context = context;
        _channel = channel;
        _server = server;
        _send = () => _ = SendAllAsync();
    }

    public Http2Server Server => _server;

    public IFeatureCollection Features => _context.Features;

    public ConnectionContext Context => _context;

    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    /// <summary>Handles requests until either side closes the connection.</summary>
    public async Task RunAsync()
    {
        using CancellationTokenRegistration closing =
            Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested
            .Register(Shutdown) ?? default;
        Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(state => ((Http2Connection)state).CheckAlive(), this);
        bool isBroken = false;
        try
        {
            bool isOpen = await ReceivePrefaceAsync().ConfigureAwait(false);
            while (isOpen)
            {
                bool isAll = ProcessFrames();
                await WaitForRoomAsync().ConfigureAwait(false);
                if (_framesInTurn == FramesPerTurn)
                {
                    _framesInTurn = 0;
                    await Task.Yield();
                }

                isOpen = isAll ? await ReceiveAsync().ConfigureAwait(false) : await WaitForWorkAsync().ConfigureAwait(false);
            }
        }
        catch (Http2Exception error)
        {
            GoAway(error.Error, error.Message);
            isBroken = true;
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException
            or OperationCanceledException)
        {
            // The client has disconnected.
        }
        finally
        {
            await CloseAsync(isBroken).ConfigureAwait(false);
        }
    }

    private async ValueTask<bool> ReceivePrefaceAsync()
    {
        while (!HasPreface())
        {
            if (!await ReceiveAsync().ConfigureAwait(false))
            {
                return false;
            }
        }

        // Send the settings before any response, because the client expects them first.
        SendSettings();
        _start = Preface.Length;
        return true;
    }

    /// <summary>
    /// Whether the whole preface has arrived. Throws an <see cref="Http2Exception"/> as soon as the bytes differ from it (RFC
    /// 9113 §3.4).
    /// </summary>
    private bool HasPreface()
    {
        int known = Math.Min(_end, Preface.Length);
        return _input.AsSpan(0, known).SequenceEqual(Preface[..known])
            ? known == Preface.Length
            : throw new Http2Exception(Http2Error.Protocol, "the connection preface is wrong");
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<bool> ReceiveAsync()
    {
        if (_start > 0)
        {
            _input.AsSpan(_start, _end - _start).CopyTo(_input);
            _end -= _start;
            _start = 0;
        }

        if (_end == _input.Length)
        {
            Array.Resize(ref _input, Math.Min(_input.Length * 4, MaxInput));
        }

        ValueTask<int> receiving = _channel.ReceiveAsync(_input.AsMemory(_end));
        _framesInTurn = receiving.IsCompleted ? _framesInTurn : 0;
        int count = await receiving.ConfigureAwait(false);
        _end += count;
        _lastReceivedAt = Environment.TickCount64;
        return count > 0;
    }

    /// <summary>
    /// Processes all complete frames in the input buffer. Responses that are ready at once are sent together. Returns false if a
    /// new request must wait until others have finished, or the connection's turn is over.
    /// </summary>
    private bool ProcessFrames()
    {
        ThreadBatch.Begin();
        try
        {
            while (_end - _start >= FrameHeader)
            {
                ReadOnlySpan<byte> frame = _input.AsSpan(_start, _end - _start);
                int length = (frame[0] << 16) | (frame[1] << 8) | frame[2];
                if (length > MaxFrame)
                {
                    throw new Http2Exception(Http2Error.FrameSize, "the frame is too large");
                }

                if (frame.Length < FrameHeader + length)
                {
                    break;
                }

                var type = (FrameType)frame[3];
                uint stream = BinaryPrimitives.ReadUInt32BigEndian(frame[5..]) & int.MaxValue;
                if (_framesInTurn == FramesPerTurn || (type == FrameType.Headers && stream > _lastStream && IsBusy))
                {
                    return false;
                }

                Process(type, (FrameFlags)frame[4], stream, frame.Slice(FrameHeader, length));
                _start += FrameHeader + length;
                _framesInTurn++;
            }

            return true;
        }
        finally
        {
            ThreadBatch.End();
        }
    }

    private void Process(FrameType type, FrameFlags flags, uint stream, ReadOnlySpan<byte> payload)
    {
        if (_blockOf != 0 && (type != FrameType.Continuation || stream != _blockOf))
        {
            throw new Http2Exception(Http2Error.Protocol, "a header block is not whole");
        }

        if (!_hasSettings && (type != FrameType.Settings || (flags & FrameFlags.Acknowledge) != 0))
        {
            throw new Http2Exception(Http2Error.Protocol, "the first frame must be SETTINGS");
        }

        switch (type)
        {
            case FrameType.Data:
                ReceiveData(flags, stream, payload);
                break;
            case FrameType.Headers:
                ReceiveHeaders(flags, stream, payload);
                break;
            case FrameType.Continuation when _blockOf != 0:
                AddToBlock(payload, (flags & FrameFlags.EndHeaders) != 0);
                break;
            case FrameType.Priority:
                CheckPriority(stream, payload);
                break;
            case FrameType.Reset:
                RequireLength(payload.Length == 4);
                ReceiveReset(stream);
                break;
            case FrameType.Settings:
                RequireConnection(stream);
                ReceiveSettings(flags, payload);
                _hasSettings = true;
                break;
            case FrameType.Ping:
                RequireConnection(stream);
                RequireLength(payload.Length == 8);
                ReceivePing(flags, payload);
                break;
            case FrameType.GoAway:
                // The client opens no more streams, but it may finish those that are open.
                RequireConnection(stream);
                RequireLength(payload.Length >= 8);
                break;
            case FrameType.WindowUpdate:
                RequireLength(payload.Length == 4);
                ReceiveWindow(stream, BinaryPrimitives.ReadUInt32BigEndian(payload) & int.MaxValue);
                break;
            case FrameType.PushPromise or FrameType.Continuation:
                throw new Http2Exception(Http2Error.Protocol, $"unexpected frame {type}");
        }
    }

    private static void RequireLength(bool isRight)
    {
        if (!isRight)
        {
            throw new Http2Exception(Http2Error.FrameSize, "the frame has a wrong length");
        }
    }

    private static void RequireConnection(uint stream)
    {
        if (stream != 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "the frame belongs to the connection and to no stream");
        }
    }
}
