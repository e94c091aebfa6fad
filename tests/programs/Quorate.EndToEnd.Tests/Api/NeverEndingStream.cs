using System.Net.Sockets;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>
/// A connection whose end the HTTP client never sees. If .NET reads that end right after the trailers of a call that is still
/// sending, it discards them. With this stream, a call gets the status that the server has sent, or else runs into its deadline.
/// </summary>
internal sealed class NeverEndingStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
{
    private readonly TaskCompletionSource<int> _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(context.DnsEndPoint, cancellation);
        return new NeverEndingStream(socket);
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Task<int> read = base.ReadAsync(buffer, cancellationToken).AsTask();
        await ((Task)read).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool hasEnded = read.IsFaulted || (await read == 0 && !buffer.IsEmpty);
        return await (hasEnded ? _disposed.Task : read);
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        await base.WriteAsync(buffer, cancellationToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    protected override void Dispose(bool disposing)
    {
        _disposed.TrySetResult(0);
        base.Dispose(disposing);
    }
}
