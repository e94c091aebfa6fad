using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// The gRPC-specific headers of a call. They are cached in the <c>RequestHead</c>, so calls that share one parse them only once.
/// </summary>
internal sealed class GrpcCallHeaders
{
    public const string ContentType = "application/grpc";

    private GrpcCallHeaders(RequestHead head)
    {
        string contentType = head.Find("content-type") ?? ContentType;
        IsCompressed = head.Find("grpc-encoding") == "gzip";
        Timeout = head.Find("grpc-timeout") is { } text && GrpcTimeout.TryParse(text, out TimeSpan timeout)
            && timeout != TimeSpan.MaxValue ? timeout : null;
        if (IsCompressed || contentType != ContentType)
        {
            var form = new KeyValuePair<string, string>("content-type", ResponseType(contentType));
            ResponseFields = IsCompressed ? [form, new("grpc-encoding", "gzip")] : [form];
        }
    }

    /// <summary>Whether the client uses gzip, so that the responses are compressed as well.</summary>
    public bool IsCompressed { get; }

    /// <summary>
    /// The timeout that the client has set; null if there is none, or if it is malformed or longer than about 24 days.
    /// </summary>
    public TimeSpan? Timeout { get; }

    /// <summary>
    /// The headers of a successful response, or null if the request has the plain content type <c>application/grpc</c> and no
    /// compression. The response then has only that content type.
    /// </summary>
    public IReadOnlyList<KeyValuePair<string, string>>? ResponseFields { get; }

    public static GrpcCallHeaders Of(RequestHead head) => (GrpcCallHeaders)(head.Details ??= new GrpcCallHeaders(head));

    /// <summary>
    /// Whether a content type is that of gRPC, with or without the message format as in <c>application/grpc+proto</c>. The type
    /// <c>application/grpc-web</c> is another protocol.
    /// </summary>
    public static bool IsGrpc(string? contentType) => contentType?.StartsWith(ContentType, StringComparison.Ordinal) == true
        && (contentType.Length == ContentType.Length || contentType[ContentType.Length] is '+' or ';');

    /// <summary>Returns the content type of the response, which names the same message format as the request.</summary>
    public static string ResponseType(string? contentType) => IsGrpc(contentType) && contentType!.Length > ContentType.Length + 1
        ? $"{ContentType}+{contentType[(ContentType.Length + 1)..]}" : ContentType;
}
