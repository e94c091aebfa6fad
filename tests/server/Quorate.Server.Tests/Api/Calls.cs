using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Helpers for the tests of the gRPC services.</summary>
internal static class Calls
{
    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>Runs a call that must fail, and returns its status code and text.</summary>
    public static (int Code, string Text) Failure(Action call)
    {
        RpcException error = Assert.Throws<RpcException>(call);
        return ((int)error.StatusCode, error.Status.Detail);
    }

    public static async Task<(int Code, string Text)> FailureAsync(Func<Task> call)
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(call);
        return ((int)error.StatusCode, error.Status.Detail);
    }

    /// <summary>
    /// Creates a call context for invoking a gRPC service method without a network. The call shares no memory limit with other
    /// calls.
    /// </summary>
    public static GatewayCallContext Context(CancellationToken cancellation)
    {
        var method = new Method<string, string>(MethodType.DuplexStreaming, "service", "method",
            Marshallers.StringMarshaller, Marshallers.StringMarshaller);
        ConnectionCallMemory charges = new Accounts().Create().StartCharges();
        return new GatewayCallContext(new DefaultHttpContext(), method, charges, timeout: null, cancellation);
    }

    public static Metadata With(string key, string value) => new() { { key, value } };
}
