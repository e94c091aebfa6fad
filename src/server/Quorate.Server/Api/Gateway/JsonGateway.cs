using System.Buffers;
using System.Collections.Frozen;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using Quorate.Fairness;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Protocol.Json;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;
using Quorate.Server.Operations;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Serves the gRPC methods as JSON over HTTP/1.1 (spec 01 §5). It calls the services within the process, and counts its calls in
/// the same metrics.
/// </summary>
internal sealed class JsonGateway
{
    private readonly FrozenDictionary<string, GatewayMethod> _methods;
    private readonly ServiceContext _context;
    private readonly MemberMetrics _metrics;
    private readonly OldClients _oldClients;

    public JsonGateway(GrpcServices services, ServiceContext context, MemberMetrics metrics)
    {
        _oldClients = new OldClients(context);
        _context = context;
        _metrics = metrics;
        var binder = new Binder(services, metrics);
        services.Bind(binder);
        _methods = binder.Methods.ToFrozenDictionary(StringComparer.Ordinal);
    }

    private bool IsOldForm => _context.Member.Options.CompatVersion < new Version(3, 6);

    /// <summary>Handles a request if its path belongs to the gateway; otherwise returns false.</summary>
    public async Task<bool> TryHandleAsync(HttpContext http, string path)
    {
        if (path == "/v3")
        {
            http.Response.StatusCode = StatusCodes.Status307TemporaryRedirect;
            http.Response.Headers.Location = "/v3/";
            return true;
        }

        if (!path.StartsWith("/v3/", StringComparison.Ordinal))
        {
            return false;
        }

        _methods.TryGetValue(path, out GatewayMethod? method);
        await (http.WebSockets.IsWebSocketRequest
            ? SocketCall.RunAsync(http, method?.Method.Type is not (MethodType.DuplexStreaming or MethodType.ClientStreaming),
                post => AnswerAsync(post, method))
            : AnswerAsync(http, method));
        return true;
    }

    private async Task AnswerAsync(HttpContext http, GatewayMethod? method)
    {
        if (method is null)
        {
            await PlainAsync(http, StatusCodes.Status404NotFound, StatusCode.NotFound, "Not Found");
        }
        else if (http.Request.Method != "POST")
        {
            await PlainAsync(http, IsOldForm ? StatusCodes.Status405MethodNotAllowed : StatusCodes.Status501NotImplemented,
                StatusCode.Unimplemented, "Method Not Allowed");
        }
        else
        {
            await CallAsync(http, method);
            await MessageChunks.EndBodyAsync(http);
        }
    }

    private async Task CallAsync(HttpContext http, GatewayMethod method)
    {
        method.Metrics.Started.Add();
        _metrics.Grpc.CountRequest(null, method.Metrics.IsUnary);
        long start = Stopwatch.GetTimestamp();
        StatusCode code = StatusCode.OK;
        GatewayCall? started = null;
        try
        {
            TimeSpan? timeout = http.Request.Headers["Grpc-Timeout"] is [var text, ..] ? Timeout(text ?? "") : null;
            using WorkCounter.Call? work = method.Metrics.IsUnary && method.Method.Name is not ("Lock" or "Campaign")
                ? _context.GatewayWork.Begin() : null;
            Charges charges = _context.AccountFinder.ChargesOf(http);
            using var call = new GatewayCall(http, method.Method, charges, timeout, http.RequestAborted) { Work = work };
            started = call;
            await method.CallAsync(http, call, new GatewayLimits(_context.MaxReceiveBytes, _context.Options.MaxTxnOperations));
            code = call.Status.StatusCode;
        }
        catch (RpcException error)
        {
            Status outcome = started?.OutcomeOf(error.Status) ?? error.Status;
            code = outcome.StatusCode;
            await FailAsync(http, method.Metrics.IsUnary, outcome);
        }
        catch (OperationCanceledException) when (!http.RequestAborted.IsCancellationRequested && !http.Response.HasStarted)
        {
            code = StatusCode.DeadlineExceeded;
            await FailAsync(http, method.Metrics.IsUnary, new Status(code, "context deadline exceeded"));
        }
        catch (OperationCanceledException)
        {
            code = StatusCode.Cancelled;
        }
        finally
        {
            method.Metrics.End(code, start);
        }
    }

    private async Task FailAsync(HttpContext http, bool isUnary, Status status)
    {
        if (http.RequestAborted.IsCancellationRequested)
        {
            return;
        }

        if (!http.Response.HasStarted)
        {
            http.Response.StatusCode = HttpStatus(status.StatusCode);
            http.Response.ContentType = "application/json";
        }

        var body = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(body, GatewayMethod.JsonOptions))
        {
            // Clients read the fields of etcd 3.5 or those of 3.6, whatever version the member reports. So both are sent.
            writer.WriteStartObject();
            if (isUnary)
            {
                writer.WriteString("error", status.Detail);
                writer.WriteNumber("code", (int)status.StatusCode);
                writer.WriteString("message", status.Detail);
                if (_oldClients.ExplainRefusal(http, status) is { } remedy)
                {
                    writer.WriteString("remedy", remedy);
                }
            }
            else
            {
                writer.WriteStartObject("error");
                writer.WriteNumber("code", (int)status.StatusCode);
                writer.WriteString("message", status.Detail);
                writer.WriteNumber("grpc_code", (int)status.StatusCode);
                writer.WriteNumber("http_code", HttpStatus(status.StatusCode));
                writer.WriteString("http_status", ReasonPhrases.GetReasonPhrase(HttpStatus(status.StatusCode)));
                writer.WriteEndObject();
            }

            writer.WriteEndObject();
        }

        if (!isUnary && !IsOldForm)
        {
            body.Write("\n"u8);
        }

        MessageChunks.BeginMessage(http, body.WrittenCount);
        http.Response.BodyWriter.Write(body.WrittenSpan);
        MessageChunks.EndMessage(http);
        await http.Response.BodyWriter.FlushAsync(http.RequestAborted);
    }

    /// <summary>Responds to an unknown path or an unsupported HTTP method.</summary>
    private Task PlainAsync(HttpContext http, int httpStatus, StatusCode code, string message)
    {
        http.Response.StatusCode = httpStatus;
        http.Response.ContentType = IsOldForm ? "text/plain; charset=utf-8" : "application/json";
        string body = IsOldForm
            ? message
            : string.Create(CultureInfo.InvariantCulture,
                $$"""{"error":"{{message}}","code":{{(int)code}},"message":"{{message}}"}""");
        return http.Response.WriteAsync(body, http.RequestAborted);
    }

    /// <summary>Parses a Grpc-Timeout header; returns null for no limit.</summary>
    private static TimeSpan? Timeout(string text)
    {
        if (!GrpcTimeout.TryParse(text, out TimeSpan timeout))
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, $"invalid grpc-timeout: {text}"));
        }

        return timeout == TimeSpan.Zero || timeout == TimeSpan.MaxValue ? null : timeout;
    }

    private int HttpStatus(StatusCode code) => code switch
    {
        StatusCode.OK => StatusCodes.Status200OK,
        StatusCode.Cancelled => IsOldForm ? StatusCodes.Status408RequestTimeout : StatusCodes.Status499ClientClosedRequest,
        StatusCode.InvalidArgument or StatusCode.OutOfRange => StatusCodes.Status400BadRequest,
        StatusCode.FailedPrecondition => _context.Member.Options.CompatVersion < new Version(3, 5)
            ? StatusCodes.Status412PreconditionFailed
            : StatusCodes.Status400BadRequest,
        StatusCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        StatusCode.NotFound => StatusCodes.Status404NotFound,
        StatusCode.AlreadyExists or StatusCode.Aborted => StatusCodes.Status409Conflict,
        StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
        StatusCode.ResourceExhausted => StatusCodes.Status429TooManyRequests,
        StatusCode.Unimplemented => StatusCodes.Status501NotImplemented,
        StatusCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
        StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
        _ => StatusCodes.Status500InternalServerError,
    };

    private sealed class Binder(GrpcServices services, MemberMetrics metrics) : ServiceBinderBase
    {
        public Dictionary<string, GatewayMethod> Methods { get; } = [];

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
            Add(method, series => method.Name is "Range" or "Put" or "DeleteRange" or "Txn"
                ? new KvGatewayMethod<TRequest, TResponse>(method, services.Kv, series, metrics)
                : new UnaryGatewayMethod<TRequest, TResponse>(method, handler!, series, metrics));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            Add(method, series => new StreamingGatewayMethod<TRequest, TResponse>(method, handler!, series, metrics));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            Add(method, series => method is Method<WatchRequest, WatchResponse> watch
                ? new WatchGatewayMethod(watch, services.Watches, series, metrics)
                : new StreamingGatewayMethod<TRequest, TResponse>(method, handler!, series, metrics));

        private void Add(IMethod method, Func<MethodMetrics, GatewayMethod> create)
        {
            if (!services.Offers(method) || !GatewayRoutes.Paths.TryGetValue(method.FullName, out string[]? paths))
            {
                return;
            }

            GatewayMethod made = create(metrics.Grpc.Method(method.ServiceName, method.Name, method.Type));
            foreach (string path in paths)
            {
                Methods[path] = made;
            }
        }
    }
}
