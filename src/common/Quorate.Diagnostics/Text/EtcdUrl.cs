using System.ComponentModel;
using System.Globalization;

namespace Quorate.Server.Hosting;

/// <summary>
/// A URL in the form that etcd accepts: a scheme with a host and port, or with the path of a socket (spec 06 §9.1).
/// </summary>
/// <param name="Host">The host without brackets, or the path of a socket.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record EtcdUrl(string Scheme, string Host, int Port, string Text)
{
    public bool IsTls => Scheme is "https" or "unixs";

    public bool IsUnix => Scheme is "unix" or "unixs";

    /// <summary>The host and port, or the path of a socket.</summary>
    public string Address => IsUnix
        ? Host : string.Create(CultureInfo.InvariantCulture, $"{(Host.Contains(':') ? $"[{Host}]" : Host)}:{Port}");

    /// <summary>The absolute path of the socket.</summary>
    public string UnixPath => Path.GetFullPath(Host);

    /// <summary>Removes surrounding spaces and converts the scheme to lower case.</summary>
    public static string Normalize(string text)
    {
        text = text.Trim();
        int colon = text.IndexOf(':', StringComparison.Ordinal);
        return colon < 0 ? text : text[..colon].ToLowerInvariant() + text[colon..];
    }

    /// <summary>Returns why a normalized text is not such a URL; null if it is one.</summary>
    public static string? Fault(string text)
    {
        (string scheme, string rest) = Split(text);
        if (scheme is not ("http" or "https" or "unix" or "unixs"))
        {
            return $"URL scheme must be http, https, unix, or unixs: {text}";
        }

        if (scheme is "unix" or "unixs")
        {
            return null;
        }

        int path = rest.IndexOf('/', StringComparison.Ordinal);
        string authority = path < 0 ? rest : rest[..path];
        int colon = authority.LastIndexOf(':');
        if (colon < 0 || authority.EndsWith(']') || (authority.IndexOf(':', StringComparison.Ordinal) < colon
            && !authority.StartsWith('['))
            || !ushort.TryParse(authority.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out _))
        {
            return $"URL address does not have the form \"host:port\": {text}";
        }

        return path < 0 ? null : $"URL must not contain a path: {text}";
    }

    public static EtcdUrl Parse(string text)
    {
        (string scheme, string rest) = Split(text);
        if (scheme is "unix" or "unixs")
        {
            return new EtcdUrl(scheme, rest, 0, text);
        }

        int colon = rest.LastIndexOf(':');
        return new EtcdUrl(scheme, rest[..colon].Trim('[', ']'), int.Parse(rest.AsSpan(colon + 1), CultureInfo.InvariantCulture),
            text);
    }

    /// <summary>Parses a comma-separated list like etcd: removes spaces and duplicates, and sorts it.</summary>
    public static IReadOnlyList<EtcdUrl> ParseList(string text) =>
        [.. text.Split(',').Select(Normalize).Where(url => url.Length > 0).Distinct().Order(StringComparer.Ordinal)
            .Select(Parse)];

    /// <summary>Splits off the scheme. unix:/path has the same meaning as unix:///path.</summary>
    private static (string Scheme, string Remainder) Split(string text)
    {
        int colon = text.IndexOf(':', StringComparison.Ordinal);
        string scheme = colon < 0 ? "" : text[..colon], rest = text[(colon + 1)..];
        return rest.StartsWith("//", StringComparison.Ordinal) ? (scheme, rest[2..])
            : scheme is "unix" or "unixs" ? (scheme, rest)
            : ("", rest);
    }
}
