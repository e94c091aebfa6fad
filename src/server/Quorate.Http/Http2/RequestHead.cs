using System.Globalization;
using Quorate.Http.Callers;

namespace Quorate.Http.Http2;

/// <summary>
/// The headers of a request. Successive requests of a connection may share one object if their header blocks have the same bytes.
/// </summary>
internal sealed class RequestHead
{
    /// <summary>The memory of a field in bytes, apart from its characters.</summary>
    private const int FieldOverhead = 32;

    private readonly HeaderField[] _fields;

    /// <summary>
    /// Evaluates the fields. If they do not form a valid request, sets <see cref="IsValid"/> to false (RFC 9113 §8).
    /// </summary>
    /// <param name="isTooLarge">True if some fields are missing because they exceeded the limit.</param>
    public RequestHead(List<HeaderField> fields, bool isTooLarge = false)
    {
        _fields = [.. fields];
        IsTooLarge = isTooLarge;

        // etcd asks a gRPC call for neither a scheme nor a correct content-length. Its messages state their own lengths.
        bool isGrpc = Find("content-type")?.StartsWith("application/grpc", StringComparison.Ordinal) == true;
        bool isRegular = false;
        string? method = null, path = null, scheme = null, authority = null;
        foreach (HeaderField field in _fields)
        {
            Size += FieldOverhead + (sizeof(char) * (field.Name.Length + field.Value.Length));
            if (!field.Name.StartsWith(':'))
            {
                isRegular = true;
                IsValid &= field.IsRegular && ((isGrpc && field.Name == "content-length") || ReadBodyHeaders(field));
                continue;
            }

            IsValid &= !isRegular && field.HasValidValue && field.Name switch
            {
                ":method" => Set(ref method, field),
                ":path" => Set(ref path, field),
                ":scheme" => Set(ref scheme, field),
                ":authority" => Set(ref authority, field),
                _ => false,
            };
        }

        (Method, Path, Scheme) = (method ?? "", path ?? "", scheme ?? "");

        // Clients of etcd 3.4 send their endpoint as the authority, including its scheme, so remove that scheme.
        authority ??= "";
        int schemeEnd = authority.IndexOf("://", StringComparison.Ordinal);
        Authority = schemeEnd < 0 ? authority : authority[(schemeEnd + 3)..];
        bool hasTarget = Method == "CONNECT"
            ? path is null && scheme is null && Authority.Length > 0
            : (Scheme.Length > 0 || isGrpc) && Path.Length > 0;
        IsValid &= Method.Length > 0 && hasTarget;
        foreach (string name in AccountFinder.TokenHeaders)
        {
            Token ??= Find(name);
        }
    }

    public bool IsValid { get; } = true;

    /// <summary>Whether the fields exceed <see cref="HpackDecoder.MaxListSize"/>, so that the request must be refused.</summary>
    public bool IsTooLarge { get; }

    /// <summary>The memory of the fields in bytes.</summary>
    public int Size { get; }

    /// <summary>Whether the request opens a gRPC stream, or a gRPC call that may wait for long.</summary>
    public bool IsLasting => GrpcMethod is { IsStream: true } or { IsLongLived: true };

    /// <summary>Whether the request opens a gRPC stream that its client keeps open, as for watches or renewals.</summary>
    public bool IsEndlessStream => GrpcMethod is { IsStream: true, IsLongLived: true };

    /// <summary>Whether the request is a short call. A plain POST of unknown length may be a stream of JSON messages.</summary>
    public bool IsShort => GrpcMethod is null ? Method != "POST" || ContentLength is not null : !IsLasting;

    public string Method { get; }

    public string Path { get; }

    public string Scheme { get; }

    public string Authority { get; }

    /// <summary>The value of the header that has the caller's token; null if there is none.</summary>
    public string? Token { get; }

    /// <summary>The announced size of the body in bytes; null if the client has not announced it.</summary>
    public long? ContentLength { get; private set; }

    /// <summary>Whether the client waits for a "100 Continue" response before it sends the body (RFC 9110 §10.1.1).</summary>
    public bool ExpectsContinue { get; private set; }

    public ReadOnlySpan<HeaderField> Fields => _fields;

    /// <summary>The gRPC method for the request; null if it is not a gRPC call.</summary>
    public GrpcMethod? GrpcMethod { get; set; }

    /// <summary>
    /// Values that the handler has derived from the headers. They are computed only once for all requests that share these
    /// headers.
    /// </summary>
    public object? Details { get; set; }

    /// <summary>Returns the value of a header; null if it is missing.</summary>
    public string? Find(string name)
    {
        foreach (HeaderField field in _fields)
        {
            if (field.Name == name)
            {
                return field.Value;
            }
        }

        return null;
    }

    private static bool Set(ref string? place, HeaderField field)
    {
        bool isFirst = place is null;
        place = field.Value;
        return isFirst;
    }

    /// <summary>
    /// Stores the value of a content-length or expect field, and ignores other fields. Returns false if the length is not a
    /// number, or contradicts an earlier one.
    /// </summary>
    private bool ReadBodyHeaders(HeaderField field)
    {
        if (field.Name == "content-length")
        {
            bool isNumber = long.TryParse(field.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long length);
            bool isSame = ContentLength is null || ContentLength == length;
            ContentLength = length;
            return isNumber && isSame;
        }

        ExpectsContinue |= field.Name == "expect" && field.Value.Equals("100-continue", StringComparison.OrdinalIgnoreCase);
        return true;
    }
}
