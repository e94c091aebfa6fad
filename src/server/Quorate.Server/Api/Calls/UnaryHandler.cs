using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Server.Api.Calls;

/// <inheritdoc/>
internal sealed class UnaryHandler<TRequest, TResponse>(UnaryServerMethod<TRequest, TResponse> handler) : IUnaryHandler
    where TRequest : class
    where TResponse : class
{
    public Task Start(IMessage request, ServerCallContext call) => handler((TRequest)request, call);

    public IMessage ResponseOf(Task completed) => (IMessage)((Task<TResponse>)completed).Result;
}
