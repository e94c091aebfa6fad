using System.Collections.Concurrent;
using System.Globalization;
using System.Net;

namespace Quorate.Protocol.Transport.Proxies;

/// <summary>
/// The web proxies from the environment, by Go's rules. HTTPS_PROXY applies to all gRPC connections. NO_PROXY lists the
/// exceptions: IP addresses, ranges such as 10.0.0.0/8, or domains, each with or without a port, or * for all hosts. Connections
/// to "localhost" or a loopback address never use a proxy.
/// </summary>
/// <param name="proxy">The URL of the proxy; empty if there is none.</param>
/// <param name="direct">The value of NO_PROXY.</param>
/// <param name="used">
/// Called when the proxy is first used for a target, with the proxy's URL (without password) and the target.
/// </param>
internal sealed class WebProxies(string proxy, string direct, Action<string, string>? used = null)
{
    private readonly bool _isSet = !string.IsNullOrWhiteSpace(proxy);
    private readonly Uri? _proxy = Parse(proxy.Trim());
    private readonly Rule[] _direct =
        [.. direct.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Select(Rule.Parse)];
    private readonly ConcurrentDictionary<string, bool> _reported = new();

    /// <summary>Whether the connection to the proxy itself has TLS.</summary>
    public bool UsesTls => _proxy?.Scheme == Uri.UriSchemeHttps;

    public static WebProxies FromEnvironment(Action<string, string>? used = null) =>
        new(Variable("HTTPS_PROXY"), Variable("NO_PROXY"), used);

    /// <summary>Whether a host is on loopback or in NO_PROXY.</summary>
    /// <param name="host">A host name or an IP address.</param>
    public bool IsDirect(string host, int port)
    {
        string name = host.TrimEnd('.');
        _ = IPAddress.TryParse(name, out IPAddress? address);
        return name.Equals("localhost", StringComparison.OrdinalIgnoreCase)
            || (address is not null && IPAddress.IsLoopback(address)) || _direct.Any(rule => rule.Matches(name, address, port));
    }

    /// <summary>Whether connections to a host must use the proxy.</summary>
    /// <param name="host">A host name or an IP address.</param>
    public bool Applies(string host, int port)
    {
        if (!_isSet || IsDirect(host, port))
        {
            return false;
        }

        string target = string.Create(CultureInfo.InvariantCulture, $"{host}:{port}");
        if (used is not null && _proxy is not null && _reported.TryAdd(target, true))
        {
            used(_proxy.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped), target);
        }

        return true;
    }

    /// <summary>Returns the proxy for connections to a host; null to connect directly.</summary>
    /// <exception cref="IOException">The proxy's URL is malformed. It is not quoted, because it may have a password.</exception>
    public Uri? For(string host, int port) => !Applies(host, port) ? null
        : _proxy ?? throw new IOException("HTTPS_PROXY is not the URL of a web proxy, such as http://user:password@host:3128");

    private static string Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value
        : Environment.GetEnvironmentVariable(name.ToLowerInvariant()) ?? "";

    /// <summary>Returns null if the URL is malformed. All before its last @ is the login, escaped or not.</summary>
    private static Uri? Parse(string text)
    {
        (string scheme, string rest) = text.Split("://", 2) is [var before, var after] && Uri.CheckSchemeName(before)
            ? (before, after) : (Uri.UriSchemeHttp, text);
        int at = rest.LastIndexOf('@');
        string login = at < 0 ? "" : $"{Uri.EscapeDataString(Uri.UnescapeDataString(rest[..at]))}@";
        return Uri.TryCreate($"{scheme}://{login}{rest[(at + 1)..]}", UriKind.Absolute, out Uri? uri) ? uri : null;
    }

    /// <summary>An entry of NO_PROXY.</summary>
    private sealed record Rule(string Name, IPNetwork? Network, int? Port)
    {
        public static Rule Parse(string text)
        {
            if (IPNetwork.TryParse(text, out IPNetwork network))
            {
                return new Rule(text, network, null);
            }

            int? port = null;
            if (!IPAddress.TryParse(text, out IPAddress? address))
            {
                int colon = text.LastIndexOf(':');
                if (colon > 0 && ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture,
                    out ushort number))
                {
                    (text, port) = (text[..colon], number);
                }

                _ = IPAddress.TryParse(text, out address);
            }

            return address is not null ? new Rule(text, new IPNetwork(address, address.GetAddressBytes().Length * 8), port)
                : new Rule(text.StartsWith("*.", StringComparison.Ordinal) ? text[1..] : text, null, port);
        }

        public bool Matches(string host, IPAddress? address, int port) =>
            Name == "*" || ((Port is null || Port == port) && MatchesHost(host, address));

        private bool MatchesHost(string host, IPAddress? address)
        {
            if (Network is { } network)
            {
                return address is not null && network.Contains(address);
            }

            if (Name.StartsWith('.'))
            {
                return host.EndsWith(Name, StringComparison.OrdinalIgnoreCase);
            }

            return host.Equals(Name, StringComparison.OrdinalIgnoreCase)
                || host.EndsWith($".{Name}", StringComparison.OrdinalIgnoreCase);
        }
    }
}
