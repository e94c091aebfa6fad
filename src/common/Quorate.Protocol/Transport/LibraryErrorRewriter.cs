using System.Text.Json;

namespace Quorate.Protocol.Transport;

/// <summary>
/// Improves the messages of other libraries where only their text reveals the cause. Such texts change between versions, and
/// trimming can remove them, so no outcome may depend on them: each method returns a message, or null if it has no better one.
/// </summary>
internal static class LibraryErrorRewriter
{
    public static string? OfHandshake(Exception error) =>
        Says(error.GetBaseException(), "frame size") ? "tls: first record does not look like a TLS handshake" : null;

    /// <summary>
    /// Explains a connection that was closed before the first HTTP/2 frame. A member closes it like this if it expects TLS, or
    /// refuses the client's certificate.
    /// </summary>
    public static string? OfHttp2Connection(Exception error) =>
        (error is ObjectDisposedException && Says(error, "Ssl"))
        || (error is HttpRequestException or IOException && Says(error, "HTTP/2 handshake"))
            ? "the member ended the connection without a response (does it expect https://, or another client certificate?)"
            : null;

    public static string? OfJson(JsonException error) => Says(error, "end of ") ? "unexpected EOF" : null;

    public static string? OfAwsProfile(Exception error) =>
        Says(error, "region") ? $"{error.Message} Move the region from the profile to --s3-region or AWS_REGION" : null;

    private static bool Says(Exception error, string text) => error.Message.Contains(text, StringComparison.Ordinal);
}
