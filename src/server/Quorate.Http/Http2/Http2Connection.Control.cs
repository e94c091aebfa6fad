using System.Buffers.Binary;
using System.Text;

namespace Quorate.Http.Http2;

/// <summary>Settings, flow-control windows and resets (RFC 9113 §5.2, §6).</summary>
internal sealed partial class Http2Connection
{
    /// <summary>Reopens the flow-control windows by the number of bytes that were read.</summary>
    /// <param name="stream">Null for data that belongs to no open stream.</param>
    public void Refill(Http2Stream? stream, int count)
    {
        if (count == 0)
        {
            return;
        }

        lock (_gate)
        {
            if (stream is { IsClosed: true })
            {
                // Closing the stream has already returned its share of the connection's window.
                return;
            }

            ReturnToWindow(count);
            if (stream is not null)
            {
                stream.Unread -= count;
                stream.Unacknowledged += count;
                if (!stream.HasEnded && stream.Unacknowledged >= StreamWindow / 4)
                {
                    AddWindow(stream.Id, stream.Unacknowledged);
                    stream.ReceiveWindow += stream.Unacknowledged;
                    stream.Unacknowledged = 0;
                }
            }

            if (_output.Length == 0)
            {
                return;
            }
        }

        Send();
    }

    private void ReturnToWindow(long count)
    {
        _unacknowledged += count;
        if (_unacknowledged >= ConnectionWindow / 4)
        {
            AddWindow(0, _unacknowledged);
            _receiveWindow += _unacknowledged;
            _unacknowledged = 0;
        }
    }

    private void SendSettings()
    {
        ReadOnlySpan<(ushort Key, uint Value)> settings =
            [(3, (uint)_server.Limits.MaxStreams), (4, StreamWindow), (6, HpackDecoder.MaxListSize)];
        const int PairLength = 6;
        lock (_gate)
        {
            AddFrame(FrameType.Settings, FrameFlags.None, 0, settings.Length * PairLength);
            foreach ((ushort key, uint value) in settings)
            {
                Span<byte> pair = _output.Add(PairLength);
                BinaryPrimitives.WriteUInt16BigEndian(pair, key);
                BinaryPrimitives.WriteUInt32BigEndian(pair[2..], value);
            }

            AddWindow(0, ConnectionWindow - DefaultWindow);
        }

        Send();
    }

    /// <summary>Tells the client to open no more streams. After an error, the connection is closed as well.</summary>
    private void GoAway(Http2Error error, string reason)
    {
        lock (_gate)
        {
            if (_isClosing && error == Http2Error.None)
            {
                return;
            }

            _isClosing = true;
            byte[] text = Encoding.UTF8.GetBytes(reason);
            AddFrame(FrameType.GoAway, FrameFlags.None, 0, 8 + text.Length);
            Span<byte> payload = _output.Add(8 + text.Length);
            BinaryPrimitives.WriteUInt32BigEndian(payload, _lastStream);
            BinaryPrimitives.WriteInt32BigEndian(payload[4..], (int)error);
            text.CopyTo(payload[8..]);
        }

        Send();
    }

    /// <summary>Subtracts received bytes from the windows. Returns their stream; null if it is not open.</summary>
    private Http2Stream? Spend(uint id, int count)
    {
        lock (_gate)
        {
            _receiveWindow -= count;
            Http2Stream? stream = _streams.GetValueOrDefault(id);
            if (stream is not null)
            {
                stream.ReceiveWindow -= count;
                stream.Unread += count;
            }

            return _receiveWindow < 0 || stream?.ReceiveWindow < 0
                ? throw new Http2Exception(Http2Error.FlowControl, "more data than there is room for")
                : stream;
        }
    }

    private void ReceiveReset(uint id)
    {
        if (IsIdle(id))
        {
            throw new Http2Exception(Http2Error.Protocol, "a reset of no stream");
        }

        Http2Stream? stream;
        lock (_gate)
        {
            if (_streams.TryGetValue(id, out stream))
            {
                CountCancelled(stream);
                stream.HasEnded = true;
                Close(stream);
            }
            else
            {
                _closed.End(id);
            }
        }

        stream?.Abort();
    }

    private void ReceiveWindow(uint id, uint count)
    {
        if (id > 0 && IsIdle(id))
        {
            throw new Http2Exception(Http2Error.Protocol, "a window of no stream");
        }

        Http2Stream? wrong = null;
        lock (_gate)
        {
            if (id == 0)
            {
                _sendWindow += count;
                if (count == 0 || _sendWindow > int.MaxValue)
                {
                    throw new Http2Exception(count == 0 ? Http2Error.Protocol : Http2Error.FlowControl, "the window is wrong");
                }
            }
            else if (_streams.TryGetValue(id, out Http2Stream? stream))
            {
                stream.SendWindow += count;
                wrong = count == 0 || stream.SendWindow > int.MaxValue ? stream : null;
                Enqueue(stream);
            }

            FillOutput();
        }

        if (wrong is not null)
        {
            Reject(wrong, count == 0 ? Http2Error.Protocol : Http2Error.FlowControl);
        }

        Send();
    }

    private void ReceiveSettings(FrameFlags flags, ReadOnlySpan<byte> payload)
    {
        const int PairLength = 6;
        if ((flags & FrameFlags.Acknowledge) != 0)
        {
            RequireLength(payload.IsEmpty);
            return;
        }

        RequireLength(payload.Length % PairLength == 0);
        lock (_gate)
        {
            for (; payload.Length > 0; payload = payload[PairLength..])
            {
                Apply(BinaryPrimitives.ReadUInt16BigEndian(payload), BinaryPrimitives.ReadUInt32BigEndian(payload[2..]));
            }

            AddFrame(FrameType.Settings, FrameFlags.Acknowledge, 0, 0);
            FillOutput();
        }

        Send();
    }

    /// <summary>Applies a setting of the client (RFC 9113 §6.5.2). Unknown settings are ignored.</summary>
    private void Apply(ushort key, uint value)
    {
        const int HeaderTable = 1, EnablePush = 2, InitialWindow = 4, MaxFrameSize = 5, LargestFrame = (1 << 24) - 1;
        switch (key)
        {
            case HeaderTable:
                _encoder.Limit(value);
                break;
            case EnablePush when value > 1:
            case MaxFrameSize when value is < MaxFrame or > LargestFrame:
                throw new Http2Exception(Http2Error.Protocol, "a setting is out of range");
            case InitialWindow when value > int.MaxValue:
                throw new Http2Exception(Http2Error.FlowControl, "the window is too large");
            case InitialWindow:
                foreach (Http2Stream stream in _streams.Values)
                {
                    stream.SendWindow += (long)value - _firstWindow;
                    if (stream.SendWindow > int.MaxValue)
                    {
                        throw new Http2Exception(Http2Error.FlowControl, "the window is too large");
                    }

                    Enqueue(stream);
                }

                _firstWindow = value;
                break;
        }
    }

    private void AddReset(uint id, Http2Error error)
    {
        AddFrame(FrameType.Reset, FrameFlags.None, id, 4);
        BinaryPrimitives.WriteInt32BigEndian(_output.Add(4), (int)error);
    }

    private void AddWindow(uint id, long count)
    {
        AddFrame(FrameType.WindowUpdate, FrameFlags.None, id, 4);
        BinaryPrimitives.WriteInt32BigEndian(_output.Add(4), (int)count);
    }
}
