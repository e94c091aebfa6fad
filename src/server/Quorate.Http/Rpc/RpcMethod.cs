using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Parses a message.</summary>
internal delegate T MessageReader<out T>(ReadOnlySpan<byte> bytes);

/// <summary>A gRPC method that reads requests from HTTP/2 frames and writes responses into them directly.</summary>
internal abstract class RpcMethod(string path, CallObserver observer) : DirectMethod
{
    public override int MaxFrame => MessagePrefix.Length + observer.MaxReceiveBytes;

    public override bool IsEndless => observer.IsEndless;

    public string Path => path;

    protected CallObserver Observer => observer;

    /// <summary>Runs an action as part of a call's trace span, and restores the thread's previous span.</summary>
    protected static void Within(DirectCall call, Action run)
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

    /// <summary>Parses a message. Throws an exception with gRPC's message if it is malformed.</summary>
    protected static T Read<T>(MessageReader<T> reader, ReadOnlySpan<byte> message, string errorPrefix)
    {
        try
        {
            return reader(message);
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new RpcException(new Status(StatusCode.Internal, $"grpc: {errorPrefix}: {error.Message}"));
        }
    }
}
