using Grpc.Core;

namespace Quorate.Http.Callers;

/// <summary>The calls of an HTTP/2 connection, as far as the expiry of its certificate concerns them.</summary>
internal interface IRunningCalls
{
    bool IsEmpty { get; }

    /// <summary>Makes the client open its next calls on a new connection. The running ones continue.</summary>
    void RefuseNewCalls();

    void ResetAllExcept(IReadOnlyCollection<ServerCallContext> kept);
}
