namespace Quorate.Http.Http2;

/// <summary>A header field. All requests that refer to the same entry of a connection's table share the object.</summary>
internal sealed record HeaderField(string Name, string Value)
{
    private const int Overhead = 32;

    /// <summary>The size that counts towards the limits of tables and lists, in bytes (RFC 7541 §4.1).</summary>
    public int Size => Name.Length + Value.Length + Overhead;
}
