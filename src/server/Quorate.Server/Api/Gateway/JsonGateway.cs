using System.Buffers;
using System.Collections.Frozen;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Serves the gRPC methods as JSON over HTTP/1.1 (spec 01 §5). It calls the services within the process, and records its calls in
/// the same metrics and logs as gRPC calls.
/// </summary>
internal sealed class JsonGateway
{
    private readonly FrozenDictionary<string, GatewayMethod> _methods;
    private readonly ServiceContext _context;
    private readonly OldClientAdvice _oldClients;

    public JsonGateway(GrpcServices services, ServiceContext context, MemberMetrics metrics)
    {
        _oldClients = new OldClientAdvice(context);
        _context = context;
        var binder = new Binder(services, context, metrics);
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
            ? WebSocketCall.RunAsync(http, method?.Method.Type is not (MethodType.DuplexStreaming or MethodType.ClientStreaming),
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
            await HttpChunkFraming.EndBodyAsync(http);
        }
    }

    private async Task CallAsync(HttpContext http, GatewayMethod method)
    {
        MethodCallTelemetry recorder = method.Recorder;
        recorder.Started(version: null);
        Status status = ReadTimeout(http, out TimeSpan? timeout);
        using (ActiveGatewayCalls.Call? work = recorder.IsLongLived ? null : _context.GatewayWork.Begin())
        {
            ConnectionCallMemory charges = _context.AccountFinder.ChargesOf(http);
            using var call = new GatewayCallContext(http, method.Method, charges, timeout, http.RequestAborted) { Work = work };
            using Activity? span = RequestSpans.BeginCall(call);
            Activity.Current = span ?? Activity.Current;
            try
            {
                if (status.StatusCode == StatusCode.OK)
                {
                    _context.AccountFinder.Open.Add(call);

                    // Set the status in advance: if the connection fails, RunAsync throws, and the call is recorded as cancelled.
                    status = Status.DefaultCancelled;
                    status = await RunAsync(http, method, call);
                }
            }
            finally
            {
                _context.AccountFinder.Open.Remove(call);
                recorder.Ended(call, status, span);
            }
        }

        if (status.StatusCode != StatusCode.OK && !status.Equals(Status.DefaultCancelled))
        {
            await FailAsync(http, recorder.IsUnary, status);
        }
    }

    /// <summary>
    /// Runs a call and returns its status. That is <see cref="Status.DefaultCancelled"/> if the call was cancelled and no error
    /// can be sent, because the client has disconnected or the response has already begun.
    /// </summary>
    private async Task<Status> RunAsync(HttpContext http, GatewayMethod method, GatewayCallContext call)
    {
        try
        {
            await method.CallAsync(http, call, new GatewayLimits(_context.MaxReceiveBytes, _context.Options.MaxTxnOperations));
            return Status.DefaultSuccess;
        }
        catch (RpcException error)
        {
            // JSON clients retry after HTTP 429, so their streams need no other code.
            return CallEnding.Of(error.Status, isStream: false, call.HasWritten).Status;
        }
        catch (OperationCanceledException)
        {
            return http.RequestAborted.IsCancellationRequested || http.Response.HasStarted
                ? Status.DefaultCancelled
                : new Status(StatusCode.DeadlineExceeded, "context deadline exceeded");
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
            if (Protocol.LimitErrorText.WaitOf(status.Detail) is { } wait)
            {
                http.Response.Headers.RetryAfter = Math.Ceiling(wait.TotalSeconds).ToString(CultureInfo.InvariantCulture);
            }
        }

        var body = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(body, GatewayMethod.JsonOptions))
        {
            // The fields of an error differ between etcd 3.5 and 3.6, and a client expects one of the two sets, whatever version
            // the member reports. So both sets are sent.
            writer.WriteStartObject();
            if (isUnary)
            {
                writer.WriteString("error", status.Detail);
                writer.WriteNumber("code", (int)status.StatusCode);
                writer.WriteString("message", status.Detail);
                if ((_oldClients.ExplainRefusal(http, status) ?? _context.Identity.CertificateAdvice.Explain(http, status))
                    is { } remedy)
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

        HttpChunkFraming.BeginMessage(http, body.WrittenCount);
        http.Response.BodyWriter.Write(body.WrittenSpan);
        HttpChunkFraming.EndMessage(http);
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

    /// <summary>
    /// Parses the header Grpc-Timeout. If it is malformed, this returns the error status with which the call must be refused.
    /// </summary>
    /// <param name="timeout">The time limit of the call; null if the header is missing, zero or too large to represent.</param>
    private static Status ReadTimeout(HttpContext http, out TimeSpan? timeout)
    {
        TimeSpan given = TimeSpan.Zero;
        string? text = http.Request.Headers["Grpc-Timeout"] is [var first, ..] ? first ?? "" : null;
        bool isValid = text is null || GrpcTimeout.TryParse(text, out given);
        timeout = given == TimeSpan.Zero || given == TimeSpan.MaxValue ? null : given;
        return isValid ? Status.DefaultSuccess : new Status(StatusCode.InvalidArgument, $"invalid grpc-timeout: {text}");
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

    private sealed class Binder(GrpcServices services, ServiceContext context, MemberMetrics metrics) : ServiceBinderBase
    {
        public Dictionary<string, GatewayMethod> Methods { get; } = [];

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
            Add(method, recorder => method.Name is "Range" or "Put" or "DeleteRange" or "Txn"
                ? new KvGatewayMethod<TRequest, TResponse>(method, services.Kv, new CheckedCallRunner(method.FullName, context),
                recorder)
                : new UnaryGatewayMethod<TRequest, TResponse>(method, handler!, recorder));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
            Add(method, recorder => new StreamingGatewayMethod<TRequest, TResponse>(method, handler!, recorder));

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            Add(method, recorder => method is Method<WatchRequest, WatchResponse> watch
                ? new WatchGatewayMethod(watch, services.Watches, new CheckedCallRunner(method.FullName, context), recorder)
                : new StreamingGatewayMethod<TRequest, TResponse>(method, handler!, recorder));

        private void Add(IMethod method, Func<MethodCallTelemetry, GatewayMethod> create)
        {
            if (!services.Offers(method) || RpcMethod.All[method.FullName].Paths is not [_, ..] paths)
            {
                return;
            }

            GatewayMethod made = create(new MethodCallTelemetry(method, metrics, context));
            foreach (string path in paths)
            {
                Methods[path] = made;
            }
        }
    }
}
