using System.Collections.Frozen;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// Finds the method of a gRPC call by its path, and refuses invalid calls. It uses a table of exact paths, because ASP.NET's
/// routing would take longer than all other work before the method starts.
/// </summary>
internal sealed class GrpcDispatcher(IReadOnlyDictionary<string, ObservedGrpcMethod> methods)
{
    private readonly FrozenDictionary<string, ObservedGrpcMethod> _methods = methods.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Returns the method that handles a call. For an invalid call, it is one that sends an error.</summary>
    public GrpcMethod Find(RequestHead head)
    {
        string? contentType = head.Find("content-type");
        if (!GrpcCallHeaders.IsGrpc(contentType))
        {
            string text = $"invalid gRPC request content-type \"{contentType}\"";
            return Refuse(StatusCode.InvalidArgument, text, StatusCodes.Status415UnsupportedMediaType);
        }

        if (head.IsTooLarge)
        {
            string text = $"header list size larger than max ({HpackDecoder.MaxListSize} bytes)";
            return Refuse(StatusCode.ResourceExhausted, text, StatusCodes.Status431RequestHeaderFieldsTooLarge);
        }

        if (head.Find("grpc-timeout") is { } timeout && GrpcTimeout.GetValidationError(timeout) is { } error)
        {
            return Refuse(StatusCode.Internal, $"malformed grpc-timeout: {error}", StatusCodes.Status400BadRequest);
        }

        if (!_methods.TryGetValue(head.Path, out ObservedGrpcMethod? method))
        {
            return Refuse(StatusCode.Unimplemented, UnknownText(head.Path));
        }

        string? encoding = head.Find("grpc-encoding");
        if (encoding is not (null or "" or "identity" or "gzip"))
        {
            string text = $"grpc: Decompressor is not installed for grpc-encoding \"{encoding}\"";
            var accepted = new KeyValuePair<string, string>("grpc-accept-encoding", RequestDecompression.Known);
            return Refuse(StatusCode.Unimplemented, text, StatusCodes.Status200OK, accepted);
        }

        return method;
    }

    private static RefusingGrpcMethod Refuse(StatusCode code, string text, int httpStatus = StatusCodes.Status200OK,
        params KeyValuePair<string, string>[] fields) => new(new Status(code, text), httpStatus, fields);

    /// <summary>Handles a call that arrived through ASP.NET.</summary>
    public Task HandleAsync(HttpContext http, AccountFinder finder) =>
        AspNetGrpcStream.RunAsync(http, finder.ChargesOf(http), Find);

    private string UnknownText(string path)
    {
        int end = path.LastIndexOf('/');
        if (end <= 0)
        {
            return $"malformed method name: \"{path}\"";
        }

        string service = path[1..end];
        return _methods.Keys.Any(known => known.StartsWith($"/{service}/", StringComparison.Ordinal))
            ? $"unknown method {path[(end + 1)..]} for service {service}"
            : $"unknown service {service}";
    }
}
