using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Peers;

/// <summary>
/// A connection that a dedicated thread reads with blocking calls. Once a socket has had a single asynchronous call, .NET passes
/// all its events through the thread pool, so even a blocking read could wait behind clients. Therefore the asynchronous methods,
/// which are used only to open the connection, also make blocking calls on a thread.
/// </summary>
internal sealed class BlockingSocketStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
{
    /// <summary>
    /// An option of an HTTP request that makes <c>ConnectAsync</c> open a blocking connection for it, instead of an ordinary one.
    /// </summary>
    public static readonly HttpRequestOptionsKey<bool> IsWanted = new(nameof(BlockingSocketStream));

    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(64 * 1024);
    private ReadOnlyMemory<byte> _unread;

    /// <summary>Connects, and returns the kind of stream that the request asks for.</summary>
    public static async ValueTask<Stream> ConnectAsync(Dialer dialer, EndPoint target, HttpRequestMessage request,
        CancellationToken cancellation) => request.Options.TryGetValue(IsWanted, out _)
            ? new BlockingSocketStream(
                await (dialer with { Attempt = AttemptAsync }).ConnectAsync(target, cancellation).ConfigureAwait(false))
            : await dialer.OpenAsync(target, cancellation).ConfigureAwait(false);

    /// <summary>Reads ahead, because TLS first waits with an empty read and then asks for one record at a time.</summary>
    public override int Read(Span<byte> buffer)
    {
        if (_unread.IsEmpty)
        {
            _unread = _buffer.AsMemory(0, base.Read(_buffer, 0, _buffer.Length));
        }

        int count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        new(BlockAsync(() => Read(buffer.Span), cancellationToken));

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        new(BlockAsync(() =>
        {
            Write(buffer.Span);
            return buffer.Length;
        }, cancellationToken));

    /// <summary>
    /// Connects with a blocking call on a separate thread. After a cancellation the dialer closes the socket, which ends that
    /// call.
    /// </summary>
    private static Task AttemptAsync(Socket socket, EndPoint target, CancellationToken cancellation) =>
        PeerIoThreadPool.RunAsync("peer-dialer", () =>
        {
            try
            {
                socket.Connect(target);
            }
            catch (SocketException error)
            {
                // The blocking call adds the address to the message, and HttpClient would add it again.
                throw new SocketException((int)error.SocketErrorCode);
            }
        }).WaitAsync(cancellation);

    private async Task<int> BlockAsync(Func<int> call, CancellationToken cancellation)
    {
        using CancellationTokenRegistration closing = cancellation.Register(Dispose);
        try
        {
            return await PeerIoThreadPool.RunAsync("peer-dialer", call).ConfigureAwait(false);
        }
        catch (Exception) when (cancellation.IsCancellationRequested)
        {
            throw new OperationCanceledException(cancellation);
        }
    }
}
