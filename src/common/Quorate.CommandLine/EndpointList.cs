using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Quorate.CommandLine;

/// <summary>
/// Parses the endpoints of a cluster tolerantly. They may be separated by commas, semicolons or spaces, and enclosed in brackets
/// or quotes. Without a host, this machine is meant; without a port, port 2379.
/// </summary>
public static class EndpointList
{
    private const int DefaultPort = 2379;
    private const int LowestBarePort = 1000;

    private static readonly char[] s_separators = [',', ';', ' ', '\t', '\r', '\n'];
    private static readonly char[] s_quotes = ['"', '\'', '`', '“', '”', '\ufeff'];

    private static readonly (string Begin, string End)[] s_placeholders =
        [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<", ">"), ("%", "%"), ("$", "")];

    /// <summary>Returns the endpoints in a text, each in the form in which it was typed if that is unambiguous.</summary>
    /// <exception cref="CommandException">An endpoint is invalid. The message names it and the reason.</exception>
    public static IReadOnlyList<string> Parse(string text)
    {
        string list = text.Trim().Trim(s_quotes).Trim();
        if (list is ['[', .. var inner, ']'] && !IsAddress(inner))
        {
            list = inner;
        }

        if (Placeholder(list) is { } placeholder)
        {
            throw CommandException.BadArguments(
                $"endpoint {GoText.Quote(list)} has {placeholder}, which was not replaced by its value");
        }

        return [.. list.Split(s_separators, StringSplitOptions.RemoveEmptyEntries).Select(each => each.Trim(s_quotes))
            .Where(each => each.Length > 0)
            .Select(Complete)];
    }

    /// <summary>Returns the path in a unix: or unixs: endpoint.</summary>
    public static string SocketPath(string endpoint)
    {
        string rest = endpoint.Split(':', 2)[1];
        return rest.StartsWith("//", StringComparison.Ordinal) ? rest[2..] : rest;
    }

    /// <summary>Returns a placeholder that a template or a shell has failed to replace; null if there is none.</summary>
    private static string? Placeholder(string text)
    {
        foreach ((string begin, string end) in s_placeholders)
        {
            int start = text.IndexOf(begin, StringComparison.Ordinal);
            if (start < 0)
            {
                continue;
            }

            int name = start + begin.Length;
            int stop = end.Length > 0
                ? text.IndexOf(end, name, StringComparison.Ordinal)
                : name + text[name..].TakeWhile(each => char.IsAsciiLetterOrDigit(each) || each == '_').Count();
            if (stop > name)
            {
                return text[start..(stop + end.Length)];
            }
        }

        return null;
    }

    private static string Complete(string endpoint)
    {
        if (endpoint.StartsWith("unix:", StringComparison.Ordinal) || endpoint.StartsWith("unixs:", StringComparison.Ordinal))
        {
            string file = SocketPath(endpoint);
            try
            {
                _ = new UnixDomainSocketEndPoint(file);
                return endpoint;
            }
            catch (ArgumentOutOfRangeException)
            {
                string cause = file.Length == 0 ? "empty" : "too long for this system";
                throw InvalidEndpoint(endpoint, $"the path of the socket is {cause}");
            }
        }

        int colon = endpoint.IndexOf("://", StringComparison.Ordinal);
        string scheme = colon < 0 ? "" : endpoint[..(colon + 3)].ToLowerInvariant();
        string rest = colon < 0 ? endpoint : endpoint[(colon + 3)..];
        if (scheme is not ("" or "http://" or "https://"))
        {
            throw InvalidEndpoint(endpoint, "the scheme must be http, https, unix or unixs");
        }

        string authority = rest.Split('/', 2)[0], path = rest[authority.Length..];
        (string host, string? port) = Split(authority);
        if (host.Length == 0)
        {
            host = "127.0.0.1";
        }

        if (host.Contains(':', StringComparison.Ordinal) && !IsAddress(host))
        {
            throw InvalidEndpoint(endpoint,
                "it has more than one colon; it must be host:port, with an IPv6 address in brackets");
        }

        if (Uri.CheckHostName(host) == UriHostNameType.Unknown)
        {
            throw InvalidEndpoint(endpoint, $"{GoText.Quote(host)} is neither a host name nor an address");
        }

        if (port is not null && !(ushort.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out ushort number)
            && number > 0))
        {
            throw InvalidEndpoint(endpoint, $"{GoText.Quote(port)} is no port: it must be a number from 1 to 65535");
        }

        // A URL without a port uses the default port of its scheme, for example behind a load balancer.
        port ??= scheme.Length == 0 ? DefaultPort.ToString(CultureInfo.InvariantCulture) : null;
        string shown = host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
        return scheme + shown + (port is null ? "" : ":" + port) + path;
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

        // The last part of an IPv6 address without brackets counts as the port if it has at least four digits.
        string host = authority[..last], port = authority[(last + 1)..];
        bool hasPort = !IsAddress(authority) || (IsAddress(host)
            && int.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            && number >= LowestBarePort);
        return hasPort ? (host, port) : (authority, null);
    }

    /// <summary>Whether a text is an IPv6 address without brackets.</summary>
    private static bool IsAddress(string text) => !text.StartsWith('[') && text.Contains(':', StringComparison.Ordinal)
        && IPAddress.TryParse(text, out IPAddress? address) && address.AddressFamily == AddressFamily.InterNetworkV6;

    private static CommandException InvalidEndpoint(string endpoint, string cause) =>
        CommandException.BadArguments($"{GoText.Quote(endpoint)} is no endpoint: {cause}");
}
