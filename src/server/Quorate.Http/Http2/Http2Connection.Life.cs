using System.Buffers.Binary;
using System.Net.Sockets;

namespace Quorate.Http.Http2;

/// <summary>Keepalive and the end of the connection.</summary>
internal sealed partial class Http2Connection
{
    private static readonly TimeSpan s_minIntervalWithoutCalls = TimeSpan.FromHours(2);
    private static readonly TimeSpan s_lingerTime = TimeSpan.FromSeconds(1);

    // The reading thread writes this time without a lock, and the check for silent clients reads it on a timer thread. An
    // outdated value only delays a ping by a second.
    private long _lastReceivedAt = Environment.TickCount64;
    private long _pingSentAt;
    private long? _lastClientPingAt;
    private int _earlyPings;

    /// <summary>
    /// Whether something was sent since the last ping. Clients ping to measure the speed of responses, so such pings do not count
    /// as too frequent.
    /// </summary>
    private bool _hasAnswered;

    /// <summary>Stops reading while too much output waits, that is, while the client does not read its responses.</summary>
    private ValueTask WaitForRoomAsync()
    {
        lock (_gate)
        {
            if (_output.Length < MaxUnread)
            {
                return ValueTask.CompletedTask;
            }
        }

        return new ValueTask(WaitUntilSentAsync());
    }

    private void ReceivePing(FrameFlags flags, ReadOnlySpan<byte> payload)
    {
        if ((flags & FrameFlags.Acknowledge) != 0)
        {
            return;
        }

        lock (_gate)
        {
            CountPing();
            AddFrame(FrameType.Ping, FrameFlags.Acknowledge, 0, payload.Length);
            payload.CopyTo(_output.Add(payload.Length));
        }

        Send();
    }

    /// <summary>Closes the connection at the third ping that came too early (spec 03 §9).</summary>
    private void CountPing()
    {
        const int Forgiven = 2;
        long now = Environment.TickCount64;
        TimeSpan least = _streams.Count > 0 ? _server.Limits.KeepAliveMinTime : s_minIntervalWithoutCalls;
        if (_hasAnswered)
        {
            _earlyPings = 0;
        }
        else if (_lastClientPingAt is { } last && now - last < least.TotalMilliseconds && ++_earlyPings > Forgiven)
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "too_many_pings");
        }

        _hasAnswered = false;
        _lastClientPingAt = now;
    }

    /// <summary>
    /// Sends a ping to a silent client, and closes the connection if it does not answer in time (spec 03 §9). Called every
    /// second.
    /// </summary>
    private void CheckAlive()
    {
        if (Volatile.Read(ref _workEnded) is not null)
        {
            // The connection is not being read at the moment, so an answer could not be noticed.
            return;
        }

        long now = Environment.TickCount64, heard = Volatile.Read(ref _lastReceivedAt);
        if (_pingSentAt > heard)
        {
            if (now - _pingSentAt > _server.Limits.KeepAliveTimeout.TotalMilliseconds)
            {
                _context.Abort();
            }

            return;
        }

        if (now - heard > _server.Limits.KeepAliveInterval.TotalMilliseconds)
        {
            _pingSentAt = now;
            lock (_gate)
            {
                AddFrame(FrameType.Ping, FrameFlags.None, 0, sizeof(long));
                BinaryPrimitives.WriteInt64BigEndian(_output.Add(sizeof(long)), now);
            }

            Send();
        }
    }

    /// <summary>
    /// Called when the server shuts down. Accepts no more calls, and ends calls that have no end of their own, so that their
    /// clients connect to another member.
    /// </summary>
    private void Shutdown()
    {
        GoAway(Http2Error.None, "");
        Http2Stream[] streams;
        lock (_gate)
        {
            streams = [.. _streams.Values];
        }

        foreach (Http2Stream stream in streams)
        {
            stream.Head.Direct?.Shutdown(stream);
        }
    }

    /// <summary>Completes when everything written so far is sent, or when the client has disconnected.</summary>
    public Task WaitUntilSentAsync()
    {
        lock (_gate)
        {
            if (!_isSending)
            {
                return Task.CompletedTask;
            }

            _sent ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _sent.Task;
        }
    }

    private async Task CloseAsync(bool isBroken)
    {
        Http2Stream[] streams;
        lock (_gate)
        {
            streams = [.. _streams.Values];
            _isClosing = true;
            foreach (Http2Stream stream in streams)
            {
                stream.HasEnded = true;
                Close(stream);
            }
        }

        foreach (Http2Stream stream in streams)
        {
            stream.Abort();
        }

        if (isBroken)
        {
            await LingerAsync().ConfigureAwait(false);
        }

        await WaitUntilSentAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Reads and discards what the client still sends, for up to a second. If the socket were closed with unread data, the
    /// operating system would reset the connection, and the client might never see the reason.
    /// </summary>
    private async Task LingerAsync()
    {
        Task limit = Task.Delay(s_lingerTime);
        try
        {
            if (await Task.WhenAny(WaitUntilSentAsync(), limit).ConfigureAwait(false) != limit)
            {
                await _channel.EndSendingAsync().ConfigureAwait(false);
                while (true)
                {
                    Task<int> receiving = _channel.ReceiveAsync(_input).AsTask();
                    if (await Task.WhenAny(receiving, limit).ConfigureAwait(false) == limit)
                    {
                        _context.Abort();
                        await ((Task)receiving).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                        return;
                    }

                    if (await receiving.ConfigureAwait(false) == 0)
                    {
                        return;
                    }
                }
            }

            _context.Abort();
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException
            or OperationCanceledException
            or InvalidOperationException)
        {
            // The client has disconnected.
        }
    }
}
