namespace Quorate.Protocol.Verdicts;

/// <summary>The client URLs of a member for a command that will run on another host.</summary>
internal static class DialableUrls
{
    /// <summary>Replaces 0.0.0.0 and [::] by the host of a peer URL, or by the placeholder HOST if none is of use.</summary>
    public static IEnumerable<string> Of(IEnumerable<string> clientUrls, IEnumerable<string> peerUrls)
    {
        string host = peerUrls.Select(Parse).FirstOrDefault(url => url is { IsLoopback: false } && !IsWildcard(url))?.Host
            ?? "HOST";
        return clientUrls.Select(text => Parse(text) is { } url && IsWildcard(url) ? $"{url.Scheme}://{host}:{url.Port}" : text)
            .Distinct();
    }

    private static bool IsWildcard(Uri url) => url.Host is "0.0.0.0" or "[::]";

    private static Uri? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https" ? url : null;
}
