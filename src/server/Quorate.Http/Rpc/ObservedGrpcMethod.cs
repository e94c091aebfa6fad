using System.Diagnostics;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Parses the bytes of a gRPC message, without its prefix, into a request object.</summary>
internal delegate T MessageReader<out T>(ReadOnlySpan<byte> bytes);

/// <summary>
/// The base of the gRPC methods that have a path and report their calls to a <c>CallObserver</c>, which also sets their size
/// limit.
/// </summary>
internal abstract class ObservedGrpcMethod(string path, CallObserver observer) : GrpcMethod
{
    public override int MaxFrame => MessagePrefix.Length + observer.MaxReceiveBytes;

    public override bool IsLongLived => observer.IsLongLived;

    public string Path => path;

    protected CallObserver Observer => observer;

    public sealed override void RefuseTooLarge(GrpcStreamBase stream, long size) =>
        Refuse(stream, MessagePrefix.TooLarge(size, observer.MaxReceiveBytes));

    public sealed override void RefuseForMemory(GrpcStreamBase stream) => Refuse(stream, MemoryBudgetError.Status);

    /// <summary>
    /// Refuses a call whose handler has not started. The observer still sees it begin and end, and if the observer refuses it or
    /// its timeout has passed, the client gets that error instead of the given one.
    /// </summary>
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
