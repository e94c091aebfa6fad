using System.Diagnostics;
using Grpc.Core;

namespace Quorate.Http.Rpc;

/// <summary>What a server adds to the calls of a method: limits, metrics, traces, logs and the translation of errors.</summary>
internal abstract class CallObserver
{
    /// <summary>The maximum size of a request message in bytes, without its prefix.</summary>
    public abstract int MaxReceiveBytes { get; }

    /// <summary>Whether calls last until the client or another call ends them, such as waiting for a lock.</summary>
    public virtual bool IsLongLived => false;

    /// <summary>Called when a call starts. An error status refuses the call.</summary>
    public virtual Status Started(GrpcCall call) => Status.DefaultSuccess;

    /// <summary>Starts the trace span of a call; null if the call is not traced.</summary>
    public virtual Activity? Trace(GrpcCall call) => null;

    /// <param name="size">The size of a request message in bytes, after decompression and without its prefix.</param>
    public virtual void Received(GrpcCall call, int size)
    {
    }

    /// <summary>
    /// Throws an <see cref="RpcException"/> if a transaction has too many comparisons and operations to be parsed.
    /// </summary>
    public virtual void CheckTxnParts(int parts)
    {
    }

    /// <param name="size">The size of a response message in bytes, before compression and without its prefix.</param>
    public virtual void Sent(GrpcCall call, long size)
    {
    }

    /// <summary>Called when a call has ended. Its response may not have been sent completely yet.</summary>
    public virtual void Ended(GrpcCall call, Status status)
    {
    }

    /// <summary>Converts an exception of the handler into the status that the client gets.</summary>
    public abstract Status Translate(Exception error, ServerCallContext call);
}
