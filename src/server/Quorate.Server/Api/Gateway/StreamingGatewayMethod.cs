using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Server.Api.Calls;
using Quorate.Server.Operations;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// A streaming method. Each response is written at once, as a line <c>{"result":…}</c>. The body contains the requests as
/// consecutive JSON values; if the method takes a single request, it is the first one.
/// </summary>
internal sealed class StreamingGatewayMethod<TRequest, TResponse> : GatewayMethod<TRequest, TResponse>
    where TRequest : class
    where TResponse : class
{
    private readonly Func<HttpContext, GatewayLimits, IServerStreamWriter<TResponse>, GatewayCall, Task> _handler;

    public StreamingGatewayMethod(Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse> handler,
        MethodMetrics metrics, MemberMetrics all)
        : base(method, metrics, all)
    {
        _handler = async (http, limits, responses, call) =>
            await handler(Parse(await BodyAsync(http, limits), limits), responses, call);
    }

    public StreamingGatewayMethod(Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse> handler,
        MethodMetrics metrics, MemberMetrics all)
        : base(method, metrics, all)
    {
        _handler = (http, limits, responses, call) => handler(new Requests(this, http, limits), responses, call);
    }

    public override Task CallAsync(HttpContext http, GatewayCall call, GatewayLimits limits) =>
        _handler(http, limits, new Responses(this, http, call), call);

    private sealed class Requests(StreamingGatewayMethod<TRequest, TResponse> method, HttpContext http, GatewayLimits limits)
        : IAsyncStreamReader<TRequest>
    {
        private readonly JsonValues _values = new(http.Request.BodyReader, limits.MaxJsonBytes);

        public TRequest Current { get; private set; } = null!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (await _values.ReadAsync(cancellationToken) is not { } json)
            {
                return false;
            }

            try
            {
                Current = method.Parse(json, limits);
                return true;
            }
            catch (RpcException error) when (error.StatusCode == StatusCode.InvalidArgument)
            {
                // A malformed request ends the sequence without an error (spec 01 §5.3).
                return false;
            }
        }
    }

    private sealed class Responses(StreamingGatewayMethod<TRequest, TResponse> method, HttpContext http, GatewayCall call)
        : IServerStreamWriter<TResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public async Task WriteAsync(TResponse message)
        {
            if (!http.Response.HasStarted)
            {
                BeginAnswer(http, call);
            }

            System.IO.Pipelines.PipeWriter output = http.Response.BodyWriter;
            System.Buffers.BuffersExtensions.Write(output, "{\"result\":"u8);
            method.Write(output, message);
            System.Buffers.BuffersExtensions.Write(output, "}\n"u8);
            await output.FlushAsync(http.RequestAborted);
        }

        public Task WriteAsync(TResponse message, CancellationToken cancellationToken) =>
            WriteAsync(message).WaitAsync(cancellationToken);
    }
}
