using System.Threading.Channels;
using Grpc.Core;

namespace Quorate.Http.Rpc;

/// <summary>
/// Received requests of a stream that the handler has not read yet. Reading a request reopens the client's window.
/// </summary>
internal sealed class RequestQueue<T>(DirectCall call) : IAsyncStreamReader<T>
    where T : class
{
    private readonly Channel<(T Request, int Unread)> _requests = Channel.CreateUnbounded<(T, int)>(new UnboundedChannelOptions
    {
        SingleReader = true,
        AllowSynchronousContinuations = true,
    });

    public DirectCall Call => call;

    public T Current { get; private set; } = null!;

    /// <param name="unread">The number of bytes by which to reopen the client's window when the request is read.</param>
    public void Add(T request, int unread) => _requests.Writer.TryWrite((request, unread));

    /// <summary>Ends the queue. If an error is given, the next read throws it.</summary>
    public void End(Exception? error) => _requests.Writer.TryComplete(error);

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        while (await _requests.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (_requests.Reader.TryRead(out (T Request, int Unread) next))
            {
                call.Stream.Refill(next.Unread);
                Current = next.Request;
                return true;
            }
        }

        return false;
    }
}
