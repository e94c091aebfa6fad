using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Quorate.Protocol.Transport;

/// <summary>
/// Where a client finds a member: a URL, host:port, or a Unix socket (spec 07 §2.1). Without a host, this machine is meant. A
/// host alone means port 2379, and a URL without a port means the port of its scheme, for example behind a load balancer.
/// </summary>
internal sealed class ClientEndpoint
{
    private const string DefaultPort = "2379";
    private const int LowestBarePort = 1000;

    private readonly string _text;

    private ClientEndpoint(string scheme, string host, int port, string text) =>
        (Scheme, Host, Port, _text) = (scheme, host, port, text);

    /// <summary>One of http, https, unix and unixs; empty if the endpoint has no scheme.</summary>
    public string Scheme { get; }

    /// <summary>The host without brackets, or the path of a socket.</summary>
    public string Host { get; }

    /// <summary>The TCP port; 0 for a socket.</summary>
    public int Port { get; }

    public bool IsUnix => Scheme is "unix" or "unixs";

    /// <summary>The name that the member's certificate must contain. For a socket, it is the file name without a port.</summary>
    public string ServerName => IsUnix ? Path.GetFileName(Host).Split(':')[0] : Host;

    /// <summary>The socket, IP address or host name to dial.</summary>
    public EndPoint Place
    {
        get
        {
            if (IsUnix)
            {
                return new UnixDomainSocketEndPoint(Host);
            }

            return IPAddress.TryParse(Host, out IPAddress? address) ? new IPEndPoint(address, Port) : new DnsEndPoint(Host, Port);
        }
    }

    /// <summary>The host and the port; "localhost" for a socket.</summary>
    public string Authority => IsUnix ? "localhost" : string.Create(CultureInfo.InvariantCulture, $"{Bracket(Host)}:{Port}");

    /// <exception cref="ArgumentException">The text is no endpoint. The message names it and the reason.</exception>
    public static ClientEndpoint Parse(string text)
    {
        text = text.Trim();
        if (text.Split(':', 2) is [var first, var file] && first.ToLowerInvariant() is ("unix" or "unixs") and var unix)
        {
            return ParseSocket(unix, file);
        }

        int colon = text.IndexOf("://", StringComparison.Ordinal);
        string scheme = colon < 0 ? "" : text[..colon].ToLowerInvariant();
        string rest = colon < 0 ? text : text[(colon + 3)..];
        if (colon >= 0 && scheme is not ("http" or "https"))
        {
            throw Invalid(text, "the scheme must be http, https, unix or unixs");
        }

        string authority = rest.Split(['/', '?', '#'], 2)[0];
        (string host, string? port) = Split(authority);
        if (host.Length == 0)
        {
            host = port is null ? throw Invalid(text, "it has neither a host nor a port") : "127.0.0.1";
        }

        if (host.Contains(':', StringComparison.Ordinal) && !IsIPv6(host))
        {
            throw Invalid(text, "it has more than one colon; it must be host:port, with an IPv6 address in brackets");
        }

        // Without a scheme (colon is -1), a missing port means 2379. A URL may have no port or an empty one (RFC 3986 §3.2.3),
        // and then gets that of its scheme.
        port ??= colon < 0 ? DefaultPort : "";
        if ((colon < 0 || port.Length > 0) && !ushort.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out _))
        {
            throw Invalid(text, $"\"{port}\" is not a valid port: it must be a number from 1 to 65535");
        }

        string address = port.Length == 0 ? Bracket(host) : $"{Bracket(host)}:{port}";
        if (!Uri.TryCreate($"{(colon < 0 ? "http" : scheme)}://{address}", UriKind.Absolute, out Uri? uri)
            || uri.UserInfo.Length > 0)
        {
            throw Invalid(text, $"\"{host}\" is neither a host name nor an address");
        }

        string prefix = colon < 0 ? "" : $"{scheme}://";
        return new ClientEndpoint(scheme, uri.DnsSafeHost, uri.Port, prefix + address + rest[authority.Length..]);
    }

    /// <summary>Returns why a text is no endpoint; null if it is one.</summary>
    public static string? GetValidationError(string text)
    {
        try
        {
            _ = Parse(text);
            return null;
        }
        catch (ArgumentException error)
        {
            return error.Message;
        }
    }

    /// <summary>Whether a text, which need not be a valid endpoint, has the scheme https.</summary>
    public static bool IsHttps(string text) => text.TrimStart().StartsWith("https://", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether a text is an IPv6 address without brackets.</summary>
    public static bool IsIPv6(string text) => !text.StartsWith('[') && text.Contains(':', StringComparison.Ordinal)
        && IPAddress.TryParse(text, out IPAddress? address) && address.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>Whether connections use TLS.</summary>
    /// <param name="hasTlsOptions">
    /// Whether the client has TLS options. If so, endpoints without a scheme and unix: endpoints use TLS too.
    /// </param>
    public bool UsesTls(bool hasTlsOptions) => Scheme is "https" or "unixs" || (hasTlsOptions && Scheme != "http");

    /// <summary>Returns the base URL of HTTP requests.</summary>
    /// <inheritdoc cref="UsesTls" path="/param"/>
    public Uri ToUri(bool hasTlsOptions) => new($"{(UsesTls(hasTlsOptions) ? "https" : "http")}://{Authority}");

    /// <summary>
    /// Returns the endpoint as it was typed, but with the scheme in lower case, an IPv6 address in brackets, and any default host
    /// or port 2379 filled in.
    /// </summary>
    public override string ToString() => _text;

    private static ClientEndpoint ParseSocket(string scheme, string rest)
    {
        string text = $"{scheme}:{rest}";
        string path = rest.StartsWith("//", StringComparison.Ordinal) ? rest[2..] : rest;
        try
        {
            _ = new UnixDomainSocketEndPoint(path);
            return new ClientEndpoint(scheme, path, 0, text);
        }
        catch (ArgumentOutOfRangeException)
        {
            throw Invalid(text, $"the path of the socket is {(path.Length == 0 ? "empty" : "too long for this system")}");
        }
    }

    private static (string Host, string? Port) Split(string authority)
    {
        if (authority.StartsWith('[') && authority.IndexOf(']', StringComparison.Ordinal) is > 0 and int end)
        {
            return (authority[1..end], authority.Length > end + 1 ? authority[(end + 1)..].TrimStart(':') : null);
        }

        int last = authority.LastIndexOf(':');
        if (last < 0)
        {
            return (authority, null);
        }

        // An IPv6 address without brackets is ambiguous. Its last part counts as the port if that is a decimal number of at least
        // 1000, and the rest is still an IPv6 address.
        string host = authority[..last], port = authority[(last + 1)..];
        bool hasPort = !IsIPv6(authority) || (IsIPv6(host)
            && int.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            && number >= LowestBarePort);
        return hasPort ? (host, port) : (authority, null);
    }

    private static string Bracket(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;

    private static ArgumentException Invalid(string text, string cause) =>
        new(UrlLogin.Conceal(text, $"\"{text}\" is not a valid endpoint: {cause}"));
}
