using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Parses a message.</summary>
internal delegate T MessageReader<out T>(ReadOnlySpan<byte> bytes);

/// <summary>A gRPC method that reads requests from HTTP/2 frames and writes responses into them directly.</summary>
internal abstract class ObservedGrpcMethod(string path, CallObserver observer) : GrpcMethod
{
    public override int MaxFrame => MessagePrefix.Length + observer.MaxReceiveBytes;

    public override bool IsLongLived => observer.IsLongLived;

    public string Path => path;

    protected CallObserver Observer => observer;

    public sealed override void RefuseTooLarge(GrpcStreamBase stream, long size) =>
        Refuse(stream, MessagePrefix.TooLarge(size, observer.MaxReceiveBytes));

    public sealed override void RefuseForMemory(GrpcStreamBase stream) => Refuse(stream, BudgetError.Status);

    /// <summary>Ends a call that has not started with an error.</summary>
    protected virtual void Refuse(GrpcStreamBase stream, Status error)
    {
        var call = new GrpcCall(stream, path, observer);
        Status status = call.Begin();
        call.End(status.StatusCode == StatusCode.OK ? error : status);
    }

    /// <summary>Runs an action as part of a call's trace span, and restores the thread's previous span.</summary>
    protected static void Within(GrpcCall call, Action run)
    {
        Activity? before = Activity.Current;
        Activity.Current = call.Span;
        try
        {
            run();
        }
        finally
        {
            Activity.Current = before;
        }
    }

    /// <summary>
    /// Passes a handler's task to the supervisor. A handler reports its errors to the client itself, so the task fails only if
    /// even that goes wrong.
    /// </summary>
    protected static void Observe(GrpcCall call, Task handling) => call.Account.Supervisor.Observe("call", handling);
}
