using System.Buffers;

namespace Quorate.Http.Http2;

/// <summary>
/// A header field. All requests that refer to the same entry of a connection's HPACK table share the object, so it is validated
/// once.
/// </summary>
internal sealed record HeaderField(string Name, string Value)
{
    private const int Overhead = 32;

    /// <summary>Headers that concern an HTTP/1.1 connection and are not allowed in HTTP/2 (RFC 9113 §8.2.2).</summary>
    private static readonly string[] s_ofConnections =
        ["connection", "proxy-connection", "keep-alive", "transfer-encoding", "upgrade"];

    private static readonly SearchValues<char> s_invalidInNames = SearchValues.Create(
        [.. Enumerable.Range(0, 256).Select(code => (char)code)
            .Where(letter => letter is <= ' ' or ':' or (>= 'A' and <= 'Z') or >= '\x7f')]);

    /// <summary>The size that counts towards the limits of tables and lists, in bytes (RFC 7541 §4.1).</summary>
    public int Size => Name.Length + Value.Length + Overhead;

    /// <summary>RFC 9113 §8.2.1 also forbids spaces at either end, but gRPC clients send them, and etcd accepts them.</summary>
    public bool HasValidValue { get; } = !Value.AsSpan().ContainsAny('\0', '\r', '\n');

    /// <summary>
    /// Whether it is accepted in both headers and trailers. A pseudo-header is not. Of the fields that concern an HTTP/1.1
    /// connection, etcd refuses only "connection". The others are harmless, because no request is forwarded with them.
    /// </summary>
    public bool IsRegular => HasRegularName && HasValidValue;

    private bool HasRegularName { get; } = Name is not ("" or "connection") && !Name.AsSpan().ContainsAny(s_invalidInNames);

    /// <summary>Whether a field concerns an HTTP/1.1 connection, so that it is not allowed in HTTP/2.</summary>
    public static bool IsOfConnection(string name) => s_ofConnections.Contains(name, StringComparer.OrdinalIgnoreCase);
}
