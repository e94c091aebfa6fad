using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Client.Simulation.Network;

/// <summary>Adapts a simulated call to gRPC's request and response streams.</summary>
internal sealed class CallStreams<TRequest, TResponse>(ClientCall call)
    : IClientStreamWriter<TRequest>, IAsyncStreamReader<TResponse>
{
    public WriteOptions? WriteOptions { get; set; }

    public TResponse Current { get; private set; } = default!;

    public Task WriteAsync(TRequest message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(TRequest message, CancellationToken cancellationToken)
    {
        call.Send((IMessage)message!);
        return call.Error is { } error ? Task.FromException(error) : Task.CompletedTask;
    }

    public Task CompleteAsync() => Task.CompletedTask;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        await using CancellationTokenRegistration cancelled = cancellationToken.Register(call.Cancel);
        Current = (TResponse)await call.ReceiveAsync();
        return true;
    }
}
