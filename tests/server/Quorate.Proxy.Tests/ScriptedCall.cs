using System.Threading.Channels;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Proxy.Tests;

/// <summary>A fake client call. Writing a response to it completes only when the test reads that response.</summary>
internal sealed class ScriptedCall : IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>
{
    public Channel<WatchRequest> Requests { get; } = Channel.CreateUnbounded<WatchRequest>();

    public Channel<WatchResponse> Responses { get; } = Channel.CreateBounded<WatchResponse>(0);

    public WatchRequest Current { get; private set; } = new();

    public WriteOptions? WriteOptions { get; set; }

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        Current = await Requests.Reader.ReadAsync(cancellationToken);
        return true;
    }

    public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(WatchResponse message, CancellationToken cancellationToken) =>
        Responses.Writer.WriteAsync(message, cancellationToken).AsTask();
}
