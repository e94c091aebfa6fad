using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Server.Api.Calls;

/// <summary>The handler of a unary method, without the types of its messages.</summary>
internal interface IUnaryHandler
{
    Task Start(IMessage request, ServerCallContext call);

    /// <param name="completed">A task from <see cref="Start"/> that has succeeded.</param>
    IMessage ResponseOf(Task completed);
}
