using System.Buffers;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Listening;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Protocol.Json;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Wire;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// A gRPC method as the JSON gateway serves it: its requests and responses are JSON in the bodies of an HTTP POST.
/// </summary>
internal abstract class GatewayMethod(IMethod method, MethodCallTelemetry recorder)
{
    /// <summary>
    /// The options for writing responses. The relaxed encoder leaves HTML characters and most non-ASCII text unescaped.
    /// </summary>
    public static readonly JsonWriterOptions JsonOptions = new()
    {
        Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        SkipValidation = true,
    };

    public IMethod Method => method;

    public MethodCallTelemetry Recorder => recorder;

    /// <summary>Reads the request, calls the service, and writes the response.</summary>
    /// <exception cref="RpcException">The call failed before any part of the response was written.</exception>
    public abstract Task CallAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits);
}

/// <summary>Reads requests and writes responses for unary and streaming methods.</summary>
internal abstract class GatewayMethod<TRequest, TResponse> : GatewayMethod
    where TRequest : class
    where TResponse : class
{
    private const int MaxErrorText = 1000;

    /// <summary>
    /// A response above this size in bytes counts in the memory budget, and waits for a turn from the fair scheduler before it is
    /// converted to JSON.
    /// </summary>
    private const int LargeSize = 16 * 1024;

    private readonly Func<byte[], TRequest> _parse;

    protected GatewayMethod(Method<TRequest, TResponse> method, MethodCallTelemetry recorder)
        : base(method, recorder)
    {
        Func<DeserializationContext, TRequest> read = method.RequestMarshaller.ContextualDeserializer;
        _parse = bytes => read(new Payload(bytes));
        RequestType = ((IMessage)_parse([])).Descriptor;
    }

    /// <summary>The JSON before each response of a stream, which is sent as one line of the form <c>{"result":…}</c>.</summary>
    protected static ReadOnlySpan<byte> LineStart => "{\"result\":"u8;

    protected static ReadOnlySpan<byte> LineEnd => "}\n"u8;

    protected MessageDescriptor RequestType { get; }

    /// <summary>Reads the request of a method that takes a single one.</summary>
    protected async Task<TRequest> ReadRequestAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits)
    {
        var body = new JsonRequestReader(http.Request, call.Memory, limits, isStream: false);
        call.Request = await body.ReadAsync(json => Parse(json, call, limits), call.CancellationToken);
        return (TRequest)call.Request!;
    }

    /// <summary>Converts a JSON request to its protobuf message, checks its size, and charges the call's memory for it.</summary>
    protected TRequest Parse(ReadOnlySpan<byte> json, GatewayCallContext call, GatewayLimits limits)
    {
        byte[] bytes;
        try
        {
            bytes = JsonToWire.Convert(json, RequestType);
        }
        catch (Exception error) when (error is FormatException or JsonException or InvalidOperationException)
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, TextOf(error)));
        }

        Recorder.Received(call, bytes.Length);
        if (bytes.Length > limits.MaxReceiveBytes)
        {
            throw new RpcException(MessagePrefix.TooLarge(bytes.Length, limits.MaxReceiveBytes));
        }

        int parts = RequestType == TxnRequest.Descriptor ? TxnPartCounter.Count(bytes) : 0;
        RequestValidation.CheckParts(parts, limits.MaxTxnOperations);
        call.HoldRequest(((long)CallMemory.RequestCopies * bytes.Length) + ((long)parts * TxnPartCounter.ParsedSize));
        return _parse(bytes);
    }

    /// <summary>
    /// Sets the headers of a successful response, unless they are sent already. It also records the call's progress for a
    /// stopping server, and prepares the chunked body of a stream.
    /// </summary>
    protected void BeginAnswer(HttpContext http, GatewayCallContext call)
    {
        call.Work?.Progress();
        if (!http.Response.HasStarted)
        {
            http.Response.ContentType = "application/json";
            http.Response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
            if (Recorder.IsUnary)
            {
                HalfClose.KeepResponse(http);
            }
            else
            {
                HttpChunkFraming.BeginBody(http);
            }
        }
    }

    /// <summary>
    /// Converts a response to JSON and writes it in pieces, as fast as the client receives them. For a stream, the JSON is
    /// wrapped in a line <c>{"result":…}</c>. The caller must flush the last piece.
    /// </summary>
    /// <remarks>Only the encoded response waits for the client. Its objects take several times as much memory.</remarks>
    protected Task WriteAsync(HttpContext http, GatewayCallContext call, TResponse response, CancellationToken cancellation)
    {
        var message = (IMessage)response;
        if (message.CalculateSize() is > LargeSize and int size)
        {
            call.CheckRoomForResponse(size);
        }

        return WriteAsync(http, call, message.ToByteArray(), message.Descriptor, cancellation);
    }

    private async Task WriteAsync(HttpContext http, GatewayCallContext call, byte[] response, MessageDescriptor type,
        CancellationToken cancellation)
    {
        using Reservation? held = response.Length > LargeSize ? call.ReserveOutput() : null;
        Reserve(Math.Min(response.Length, call.Account.Budget.LargestResponse));
        call.NoteEncoded();
        if (held is not null)
        {
            await call.Account.StartJob().TurnAsync();
            cancellation.ThrowIfCancellationRequested();
        }

        using var json = new MessageJsonBuffer(response, type, isWhole: !Recorder.IsUnary);

        // The text raises the reservation to at most a quarter of the budget, so that JSON can carry whatever gRPC can.
        Reserve(Math.Clamp((call.Account.Budget.Limit / 4) - response.Length, 0, json.Capacity));
        Recorder.Sent(call, response.Length);
        BeginAnswer(http, call);
        if (!Recorder.IsUnary)
        {
            HttpChunkFraming.BeginMessage(http, LineStart.Length + json.Length + LineEnd.Length);
            http.Response.BodyWriter.Write(LineStart);
        }

        await call.WritePiecesAsync(() =>
        {
            held?.Touch();
            return json.WritePiece(http.Response.BodyWriter);
        }, cancellation);
        if (!Recorder.IsUnary)
        {
            http.Response.BodyWriter.Write(LineEnd);
            HttpChunkFraming.EndMessage(http);
        }

        void Reserve(long bytes)
        {
            if (held?.TryAdd(bytes) == false)
            {
                throw MemoryBudgetError.Error();
            }
        }
    }

    /// <summary>
    /// Returns the error text for malformed JSON. For a body that ends too early it is Go's text, as in etcd. Other errors keep
    /// their own message, which is truncated because it may quote a value of any size.
    /// </summary>
    private static string TextOf(Exception error) =>
        (error is JsonException json ? LibraryErrorRewriter.OfJson(json) : null)
        ?? error.Message[..Math.Min(error.Message.Length, MaxErrorText)];

    /// <summary>The requests of a stream, which are consecutive JSON values in the body.</summary>
    protected sealed class Requests(GatewayMethod<TRequest, TResponse> method, HttpContext http, GatewayCallContext call,
        GatewayLimits limits) : IAsyncStreamReader<TRequest>
    {
        private readonly JsonRequestReader _body = new(http.Request, call.Memory, limits, isStream: true);

        public TRequest Current { get; private set; } = null!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            try
            {
                if (await _body.ReadAsync(json => method.Parse(json, call, limits), cancellationToken) is not { } request)
                {
                    return false;
                }

                Current = request;
                return true;
            }
            catch (RpcException error) when (error.StatusCode == StatusCode.InvalidArgument)
            {
                // A malformed request ends the stream of requests without an error, as if the client had finished sending
                // (spec 01 §5.3).
                return false;
            }
        }
    }

    private sealed class Payload(byte[] bytes) : DeserializationContext
    {
        public override int PayloadLength => bytes.Length;

        public override byte[] PayloadAsNewBuffer() => bytes;

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(bytes);
    }
}
