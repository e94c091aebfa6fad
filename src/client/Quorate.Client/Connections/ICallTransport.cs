using Grpc.Core;

namespace Quorate.Client.Connections;

/// <summary>Carries the calls of a client instead of gRPC over sockets. The simulator uses it to run in virtual time.</summary>
internal interface ICallTransport
{
    /// <summary>The time with which the transport compares the deadlines of calls.</summary>
    DateTime UtcNow { get; }

    CallInvoker Connect(EndpointAddress address);

    /// <param name="lost">To be called when the connection breaks, by a transport that models that.</param>
    CallInvoker Connect(EndpointAddress address, Action lost) => Connect(address);
}
