namespace Quorate.Replication.Start.Joining;

/// <summary>The client port of one member.</summary>
/// <param name="Address">
/// One IP address of the URL's host name; null if the URL has an IP address or a socket path instead of a name, or if the name
/// has not been resolved.
/// </param>
internal sealed record JoinEndpoint(string Url, string? Address = null)
{
    /// <summary>Parses an http or https URL. Returns null for anything else, such as the URL of a Unix socket.</summary>
    public static Uri? Parse(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https" ? uri : null;

    /// <summary>Whether one of the URLs names this endpoint, by its host name or its address.</summary>
    public bool IsAmong(IEnumerable<string> urls) =>
        urls.Any(url => url == Url || (Parse(url) is { } uri && uri.DnsSafeHost == Address && uri.Port == Parse(Url)?.Port));

    public override string ToString() => Address is null ? Url : $"{Url} ({Address})";
}
