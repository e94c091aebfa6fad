using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Sends the output buffer of a connection to the client, with one send at a time. Its methods take the connection's lock, and
/// never hold it during a send.
/// </summary>
internal sealed class FrameSender
{
    /// <summary>
    /// Unsent output is charged to the memory budget in whole steps of this many bytes. Most connections stay below one step, and
    /// never use the budget.
    /// </summary>
    private const int CountedStep = 128 * 1024;

    /// <summary>
    /// The size of the output buffer in bytes at which the connection is closed. Responses stop being added long before that. So
    /// the limit is reached only by a client that keeps provoking acknowledgements and errors without reading them.
    /// </summary>
    private const int MaxUnsent = 16 << 20;

    /// <summary>
    /// Up to this many unsent bytes, a shortage of memory does not close the connection of a client that reads. It is about twice
    /// what <see cref="ResponseScheduler"/> allows for the output buffer and the send in progress together.
    /// </summary>
    private const int OrdinaryUnsent = 1 << 20;

    /// <summary>After sending this many bytes, the sender queues behind the other work of the thread pool.</summary>
    private const int BytesInARow = 128 * 1024;

    private readonly Lock _gate;
    private readonly OutgoingFrameBuffer _writer;
    private readonly ResponseScheduler _scheduler;
    private readonly IByteChannel _channel;
    private readonly ConnectionContext _context;
    private readonly Action _send;
    private readonly Account _account;
    private Reservation _unsent;
    private int _sending;
    private long _sendingSince;
    private bool _isSending;
    private volatile bool _isBroken;
    private TaskCompletionSource? _sent;

    public FrameSender(Lock gate, OutgoingFrameBuffer writer, ResponseScheduler scheduler, IByteChannel channel,
        ConnectionContext context, Account account)
    {
        _gate = gate;
        _writer = writer;
        _scheduler = scheduler;
        _channel = channel;
        _context = context;
        _send = () => account.Supervisor.Observe("connection", SendAllAsync());
        _account = account;
        _unsent = account.Reserve(Evict);
    }

    /// <summary>Whether nothing can be sent any more, so that the connection must end.</summary>
    public bool IsBroken => _isBroken;

    private bool IsOrdinary => _writer.Length + _sending <= OrdinaryUnsent;

    /// <summary>
    /// Starts sending the output buffer unless that is in progress. Within a <see cref="DeferredActionBatch"/> it starts at the
    /// end of the batch, so that everything written in the batch is sent together.
    /// </summary>
    public void Send()
    {
        Action next;
        lock (_gate)
        {
            bool hasRoom = TryCountUnsent();
            if (hasRoom && (_isSending || _writer.Length == 0))
            {
                return;
            }

            _isSending |= hasRoom;
            next = hasRoom ? _send : Break;
        }

        DeferredActionBatch.Do(next);
    }

    /// <summary>
    /// Completes when the sending that <c>Send</c> has started has emptied the output buffer, or when the connection has broken.
    /// It completes at once if no sending is in progress.
    /// </summary>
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

    /// <summary>Gives up sending, and closes the connection.</summary>
    public void Break()
    {
        lock (_gate)
        {
            if (_isBroken)
            {
                return;
            }

            _isBroken = true;
            _unsent.Dispose();
            EndSending();
        }

        _context.Abort();
    }

    /// <summary>
    /// Releases the reservation, because the connection has ended. An eviction that is already scheduled then has no further
    /// effect.
    /// </summary>
    public void End()
    {
        lock (_gate)
        {
            _isBroken = true;
            _unsent.Dispose();
        }
    }

    /// <inheritdoc cref="IByteChannel.EndSendingAsync"/>
    public ValueTask CloseAsync() => _channel.EndSendingAsync();

    private async Task SendAllAsync()
    {
        try
        {
            for (long inARow = 0; ; inARow += _sending)
            {
                if (inARow >= BytesInARow)
                {
                    inARow = 0;
                    await Task.Yield();
                }

                ArraySegment<byte> bytes;
                lock (_gate)
                {
                    _sending = 0;
                    TryCountUnsent();
                    _scheduler.FillOutput();
                    if (_writer.Length == 0 || _isBroken)
                    {
                        EndSending();
                        break;
                    }

                    bytes = _writer.Detach();
                    _sending = bytes.Count;
                    _sendingSince = Environment.TickCount64;
                }

                await _channel.SendAsync(bytes).ConfigureAwait(false);
                OutputBuffer.Return(bytes.Array!);
            }
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException
            or InvalidOperationException or OutOfMemoryException)
        {
            Break();
        }
        catch
        {
            Break();
            throw;
        }
    }

    /// <summary>
    /// Adjusts the reservation to the unsent output, or discards that output if the connection is broken. Returns false if the
    /// connection must be closed: the output buffer has reached <c>MaxUnsent</c>, or the budget refuses an amount above
    /// <c>OrdinaryUnsent</c>.
    /// </summary>
    private bool TryCountUnsent()
    {
        if (_isBroken)
        {
            OutputBuffer.Return(_writer.Detach().Array!);
            return true;
        }

        long change = ((_writer.Length + _sending) / CountedStep * CountedStep) - _unsent.Bytes;
        return change == 0 || (_writer.Length < MaxUnsent && (_unsent.TryAdd(change) || IsOrdinary));
    }

    /// <summary>
    /// Called when the budget has evicted the reservation. Only closing the connection would free the unsent output. The
    /// connection stays open, with a new reservation, if that output is within <c>OrdinaryUnsent</c> and no send has been waiting
    /// for the client for <c>MemoryBudget.StallTime</c>.
    /// </summary>
    private void Evict()
    {
        lock (_gate)
        {
            bool isStalled = _sending > 0 && Environment.TickCount64 - _sendingSince >= MemoryBudget.StallTime.TotalMilliseconds;
            if (IsOrdinary && !isStalled && !_isBroken)
            {
                _unsent = _account.Reserve(Evict);
                return;
            }
        }

        Break();
    }

    private void EndSending()
    {
        _isSending = false;
        _sent?.TrySetResult();
        _sent = null;
    }
}
