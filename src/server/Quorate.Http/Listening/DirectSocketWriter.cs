using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Quorate.Protocol.Transport;

namespace Quorate.Http.Listening;

/// <summary>
/// Writes to the socket of a connection on the thread that flushes. It replaces the output of Kestrel's transport, which moves
/// to the thread pool whenever the socket is full. It lies below TLS. Only one thread at a time may use it.
/// </summary>
internal sealed class DirectSocketWriter(Socket socket, Action abort) : PipeWriter
{
    private const int MinBuffer = 4096;

    private byte[] _buffer = [];
    private int _start;
    private int _end;
    private bool _isBroken;

    /// <summary>
    /// While this is set, flushes complete at once and send nothing. TLS flushes after each record, so this lets several records
    /// leave in one system call. Whoever has set the flag then sends them with <see cref="TrySend"/>, or with a flush after it
    /// has cleared the flag.
    /// </summary>
    public bool IsCorked { get; set; }

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _end - _start;

    /// <summary>
    /// Replaces the output pipe of a connection with a writer of this class, and adds that writer to the connection's features.
    /// </summary>
    public static void Install(ConnectionContext connection)
    {
        Socket socket = connection.Features.Get<IConnectionSocketFeature>()!.Socket;
        socket.Blocking = false;
        var output = new DirectSocketWriter(socket, connection.Abort);
        connection.Features.Set(output);
        connection.Transport = new DuplexPipe(connection.Transport.Input, output);
    }

    /// <summary>
    /// Sends as much of the buffer as the socket takes. Returns false if the socket is full and has taken nothing. If the socket
    /// has failed, it drops the buffer, aborts the connection, and returns true.
    /// </summary>
    /// <param name="patience">How long to block this thread while the socket is full.</param>
    public bool TrySend(TimeSpan patience)
    {
        try
        {
            if (patience > TimeSpan.Zero)
            {
                socket.Poll(patience, SelectMode.SelectWrite);
            }

            int count = socket.Send(_buffer.AsSpan(_start, _end - _start), SocketFlags.None, out SocketError error);
            if (error is SocketError.Success or SocketError.WouldBlock)
            {
                Remove(Math.Max(count, 0));
                return count > 0;
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The connection was closed meanwhile.
        }

        Break();
        return true;
    }

    /// <summary>Makes room for this many more bytes.</summary>
    public void Reserve(int needed)
    {
        int length = _end - _start;
        if (_buffer.Length - _end < needed)
        {
            byte[] larger = WeakArrayPool.Rent(Math.Max(MinBuffer, length + Math.Max(length, needed)));
            _buffer.AsSpan(_start, length).CopyTo(larger);
            Replace(larger, length);
        }
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(_end);
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes) => _end += bytes;

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (UnflushedBytes > 0 && !IsCorked)
        {
            TrySend(TimeSpan.Zero);
        }

        return UnflushedBytes == 0 || IsCorked ? new(new FlushResult(false, _isBroken)) : SendRestAsync(cancellationToken);
    }

    /// <summary>
    /// Does nothing. Kestrel calls it when it stops a connection, and a waiting flush then ends anyway when the socket is closed.
    /// </summary>
    public override void CancelPendingFlush()
    {
    }

    /// <summary>Does nothing, because the socket belongs to Kestrel's transport, which closes it.</summary>
    public override void Complete(Exception? exception = null)
    {
    }

    private async ValueTask<FlushResult> SendRestAsync(CancellationToken cancellation)
    {
        try
        {
            while (_end - _start is > 0 and int count)
            {
                await socket.SendAllAsync(_buffer.AsMemory(_start, count), cancellation).ConfigureAwait(false);
                Remove(count);
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The connection cannot continue even after a mere cancellation, because it is unknown how much was sent.
            Break();
        }

        return new FlushResult(false, _isBroken);
    }

    private void Break()
    {
        _isBroken = true;
        Replace([], 0);

        // Abort the connection on the thread pool, because the thread that flushes may hold a lock of Kestrel that the abort
        // needs.
        ThreadPool.UnsafeQueueUserWorkItem(static abort => abort(), abort, preferLocal: false);
    }

    private void Remove(int count)
    {
        _start += count;
        if (_start == _end)
        {
            Replace([], 0);
        }
    }

    private void Replace(byte[] buffer, int length)
    {
        // Returning an array can fail when the heap is full. Forget it first, so that it is never returned twice.
        (byte[] old, _buffer, _start, _end) = (_buffer, buffer, 0, length);
        if (old.Length > 0)
        {
            WeakArrayPool.Return(old);
        }
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
