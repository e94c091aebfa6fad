using System.Buffers;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Peers;

/// <summary>
/// A stream that this member opens to receive a peer's messages. It has a connection and a thread of its own, so that reading it
/// never waits for the thread pool. It ends with an <see cref="OperationCanceledException"/> if the peer stays silent.
/// </summary>
internal sealed class IncomingStream : IDisposable
{
    private const int FirstBuffer = 64 * 1024;

    /// <summary>A buffer that has grown beyond this size is not kept for later messages.</summary>
    private const int MaxKeptBuffer = 256 * 1024;

    private readonly CancellationTokenSource _ended;
    private readonly CancellationTokenRegistration _stopping;
    private readonly HttpMessageInvoker _client;
    private readonly TimeSpan _timeout;

    /// <param name="settings">
    /// The HTTP handler for ordinary requests to peers. The stream creates its own handler with the same settings.
    /// </param>
    /// <param name="timeout">How long the peer may be silent.</param>
    public IncomingStream(SocketsHttpHandler settings, TimeSpan timeout, TimeProvider time, CancellationToken stopped)
    {
        _timeout = timeout;

        // Allow the connect timeout for opening the connection, if that is longer than the timeout of a read. If the TLS
        // handshake with a busy peer were abandoned early, the next attempt would only add to the peer's work.
        _ended = new CancellationTokenSource(settings.ConnectTimeout > timeout ? settings.ConnectTimeout : timeout, time);
        _stopping = stopped.Register(_ended.Cancel);
        CancellationToken ended = _ended.Token;
        _client = new HttpMessageInvoker(new SocketsHttpHandler
        {
            ConnectCallback = async (context, cancellation) =>
            {
                // Close the connection when _ended is cancelled, because that is the only way to end a blocking read.
                Stream connection = await settings.ConnectCallback!(context, cancellation).ConfigureAwait(false);
                ended.Register(connection.Dispose);
                _ended.CancelAfter(timeout);
                return connection;
            },
            ConnectTimeout = settings.ConnectTimeout,
            ActivityHeadersPropagator = settings.ActivityHeadersPropagator,
            SslOptions = settings.SslOptions,
            UseProxy = settings.UseProxy,
            Proxy = settings.Proxy,
            UseCookies = false,
            AllowAutoRedirect = false,
            PooledConnectionLifetime = TimeSpan.Zero,
            MaxResponseDrainSize = 0,
            ResponseDrainTimeout = TimeSpan.Zero,
        });
    }

    /// <summary>Handles all complete messages at the start of the bytes, and removes them.</summary>
    public delegate void Receiver(ref ReadOnlySequence<byte> bytes);

    /// <summary>Sends the request, and returns the response as soon as its headers have arrived.</summary>
    public Task<HttpResponseMessage> OpenAsync(HttpRequestMessage request)
    {
        request.Options.Set(BlockingSocketStream.IsWanted, true);
        return _client.SendAsync(request, _ended.Token);
    }

    /// <summary>Passes what arrives to a receiver on the stream's thread, until the response ends.</summary>
    public Task ReceiveAsync(HttpResponseMessage response, Receiver receiver) =>
        PeerIoThreadPool.RunAsync("peer-reader", () => Receive(response.Content.ReadAsStream(), receiver));

    public void Dispose()
    {
        _stopping.Dispose();
        _ended.Cancel();
        _ended.Dispose();
        _client.Dispose();
    }

    private void Receive(Stream body, Receiver receiver)
    {
        byte[] buffer = WeakArrayPool.Rent(FirstBuffer);
        int length = 0;
        while (Read(body, buffer.AsSpan(length)) is > 0 and int count)
        {
            length += count;
            var bytes = new ReadOnlySequence<byte>(buffer, 0, length);
            receiver(ref bytes);
            if (bytes.Length < length)
            {
                bytes.FirstSpan.CopyTo(buffer);
                length = (int)bytes.Length;
            }

            if (length == buffer.Length || (length == 0 && buffer.Length > MaxKeptBuffer))
            {
                byte[] next = WeakArrayPool.Rent(Math.Max(MaxKeptBuffer, 2 * length));
                buffer.AsSpan(0, length).CopyTo(next);
                WeakArrayPool.Return(buffer);
                buffer = next;
            }
        }
    }

    private int Read(Stream body, Span<byte> buffer)
    {
        _ended.CancelAfter(_timeout);
        try
        {
            return body.Read(buffer);
        }
        catch (Exception) when (_ended.IsCancellationRequested)
        {
            throw new OperationCanceledException(_ended.Token);
        }
    }
}
