using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Serves a streaming gRPC method as JSON. Each response is sent immediately, as a line <c>{"result":…}</c>. If the method takes
/// a stream of requests, the HTTP request's body contains them as consecutive JSON objects. If it takes a single request, the
/// body is that request.
/// </summary>
internal sealed class StreamingGatewayMethod<TRequest, TResponse> : GatewayMethod<TRequest, TResponse>
    where TRequest : class
    where TResponse : class
{
    private readonly Func<HttpContext, GatewayLimits, IServerStreamWriter<TResponse>, GatewayCallContext, Task> _handler;

    public StreamingGatewayMethod(Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse> handler,
        MethodCallTelemetry recorder)
        : base(method, recorder)
    {
        _handler = async (http, limits, responses, call) =>
            await handler(await ReadRequestAsync(http, call, limits), responses, call);
    }

    public StreamingGatewayMethod(Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse> handler,
        MethodCallTelemetry recorder)
        : base(method, recorder)
    {
        _handler = (http, limits, responses, call) => handler(new Requests(this, http, call, limits), responses, call);
    }

    public override Task CallAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits) =>
        _handler(http, limits, new Responses(this, http, call), call);

    private sealed class Responses(StreamingGatewayMethod<TRequest, TResponse> method, HttpContext http, GatewayCallContext call)
        : IServerStreamWriter<TResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(TResponse message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(TResponse message, CancellationToken cancellationToken)
        {
            await method.WriteAsync(http, call, message, cancellationToken);
            await call.FlushAsync(http.RequestAborted).WaitAsync(cancellationToken);
        }
    }
}
