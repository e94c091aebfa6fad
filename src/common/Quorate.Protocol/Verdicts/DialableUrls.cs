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
        string host = HostOf(peerUrls) ?? Placeholder;
        return clientUrls.Select(text => Parse(text) is { } url && IsWildcard(url) ? $"{url.Scheme}://{host}:{url.Port}" : text)
            .Distinct();
    }

    /// <summary>
    /// Returns those URLs that another host can use, or all if there are none. A member that advertises only loopback may
    /// listen nowhere else, so advice must not make up another address for it.
    /// </summary>
    public static IEnumerable<string> PreferRemote(IEnumerable<string> urls) => urls.All(IsLocal) ? urls : WithoutLocal(urls);

    /// <summary>Like <see cref="Of"/>, for advice to a user.</summary>
    public static IEnumerable<string> ForAdvice(IEnumerable<string> clientUrls, IEnumerable<string> peerUrls) =>
        PreferRemote(Of(clientUrls, peerUrls));

    /// <summary>
    /// Returns those URLs that another host can use. If there are none, all but Unix sockets get the placeholder instead.
    /// </summary>
    public static IEnumerable<string> WithoutLocal(IEnumerable<string> urls) => urls.All(IsLocal)
        ? urls.Select(text => WithHost(text, Placeholder)).Distinct()
        : urls.Where(url => !IsLocal(url));

    /// <summary>Whether a URL leads each caller to the caller's own host.</summary>
    public static bool IsLocal(string text) => Parse(text) is { } url ? url.IsLoopback || IsWildcard(url)
        : text.Split(':')[0] is "unix" or "unixs";

    private static string WithHost(string text, string host) =>
        Parse(text) is { } url ? $"{url.Scheme}://{host}:{url.Port}" : text;

    private static string? HostOf(IEnumerable<string> urls) =>
        urls.Where(url => !IsLocal(url)).Select(Parse).OfType<Uri>().FirstOrDefault()?.Host;

    private static bool IsWildcard(Uri url) => url.Host is "0.0.0.0" or "[::]";

    private static Uri? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https" ? url : null;
}
