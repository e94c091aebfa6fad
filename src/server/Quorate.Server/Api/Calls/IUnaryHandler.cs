using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// The handler of a unary gRPC method, with its messages typed only as <c>IMessage</c>, so that non-generic code can run the
/// calls of all methods.
/// </summary>
internal interface IUnaryHandler
{
    Task Start(IMessage request, ServerCallContext call);

    /// <param name="completed">A task from <see cref="Start"/> that has succeeded.</param>
    IMessage ResponseOf(Task completed);
}
