namespace Quorate.Protocol.Verdicts;

/// <summary>The client URLs of a member for a command that will run on another host.</summary>
internal static class DialableUrls
{
    private const string Placeholder = "HOST";

    /// <summary>Whether a URL has the placeholder, which a user must replace, and which a program must not dial.</summary>
    public static bool HasPlaceholder(string url) => url.Contains($"://{Placeholder}:", StringComparison.Ordinal);

    /// <summary>
    /// Returns the client URLs with the wildcard hosts 0.0.0.0 and [::] replaced by the host of the first peer URL that is
    /// neither a wildcard nor a loopback address, or by the placeholder HOST if there is no such URL.
    /// </summary>
    public static IEnumerable<string> Of(IEnumerable<string> clientUrls, IEnumerable<string> peerUrls)
    {
        string host = peerUrls.Select(Parse).FirstOrDefault(url => url is { IsLoopback: false } && !IsWildcard(url))?.Host
            ?? Placeholder;
        return clientUrls.Select(text => Parse(text) is { } url && IsWildcard(url) ? $"{url.Scheme}://{host}:{url.Port}" : text)
            .Distinct();
    }

    private static bool IsWildcard(Uri url) => url.Host is "0.0.0.0" or "[::]";

    private static Uri? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https" ? url : null;
}
