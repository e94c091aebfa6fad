using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Threads;

namespace Quorate.Http.Http2;

/// <summary>
/// Sends the output buffer of a connection to the client, with one send at a time. Its methods take the connection's lock, and
/// never hold it during a send.
/// </summary>
internal sealed class FrameSender
{
    /// <summary>The size of the output buffer in bytes at which no more requests are read.</summary>
    private const int MaxUnread = 1024 * 1024;

    private readonly Lock _gate;
    private readonly FrameWriter _writer;
    private readonly ResponseScheduler _scheduler;
    private readonly IByteChannel _channel;
    private readonly ConnectionContext _context;
    private readonly Action _send;
    private bool _isSending;
    private bool _isBroken;
    private TaskCompletionSource? _sent;

    public FrameSender(
        Lock gate, FrameWriter writer, ResponseScheduler scheduler, IByteChannel channel, ConnectionContext context)
    {
        _gate = gate;
        _writer = writer;
        _scheduler = scheduler;
        _channel = channel;
        _context = context;
        _send = () => _ = SendAllAsync();
    }

    /// <summary>The value of <see cref="Environment.TickCount64"/> when the last send completed.</summary>
    public long LastSentAt { get; private set; }

    /// <summary>
    /// Starts sending the output buffer unless that is in progress. Within a <see cref="ThreadBatch"/> it starts at the end of
    /// the batch, so that everything written in the batch is sent together.
    /// </summary>
    public void Send()
    {
        lock (_gate)
        {
            if (_isSending || _writer.Length == 0)
            {
                return;
            }

            _isSending = true;
        }

        ThreadBatch.Do(_send);
    }

    /// <summary>Waits while too much output is unsent, that is, while the client does not read its responses.</summary>
    public ValueTask WaitForRoomAsync()
    {
        lock (_gate)
        {
            if (_writer.Length < MaxUnread)
            {
                return ValueTask.CompletedTask;
            }
        }

        return new ValueTask(WaitUntilSentAsync());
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

    /// <inheritdoc cref="IByteChannel.EndSendingAsync"/>
    public ValueTask CloseAsync() => _channel.EndSendingAsync();

    private async Task SendAllAsync()
    {
        try
        {
            while (true)
            {
                ArraySegment<byte> bytes;
                lock (_gate)
                {
                    _scheduler.FillOutput();
                    if (_writer.Length == 0 || _isBroken)
                    {
                        EndSending();
                        break;
                    }

                    bytes = _writer.Detach();
                }

                await _channel.SendAsync(bytes).ConfigureAwait(false);
                LastSentAt = Environment.TickCount64;
                OutputBuffer.Return(bytes.Array!);
            }
        }
        catch (Exception error)
            when (error is IOException or SocketException or OperationCanceledException or InvalidOperationException)
        {
            lock (_gate)
            {
                _isBroken = true;
                EndSending();
            }

            _context.Abort();
        }
    }

    private void EndSending()
    {
        _isSending = false;
        _sent?.TrySetResult();
        _sent = null;
    }
}
