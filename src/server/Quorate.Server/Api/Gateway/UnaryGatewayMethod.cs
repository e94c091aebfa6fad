using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Serves a unary gRPC method as JSON: the body of the HTTP request is one message, and so is that of the response.
/// </summary>
internal sealed class UnaryGatewayMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse> handler, MethodCallTelemetry recorder)
    : GatewayMethod<TRequest, TResponse>(method, recorder)
    where TRequest : class
    where TResponse : class
{
    public override async Task CallAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits)
    {
        TRequest request = await ReadRequestAsync(http, call, limits);
        await WriteAsync(http, call, await handler(request, call), call.CancellationToken);
        await call.FlushAsync(call.CancellationToken);
    }
}
