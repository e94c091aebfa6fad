using System.Text;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// Decodes the authority of an HTTP/2 request, and removes a scheme in front of it. Clients of etcd 3.4 send their whole
/// endpoint, such as <c>http://10.0.0.1:2379</c>, for which Kestrel would reset the stream.
/// </summary>
internal sealed class AuthorityHeaderDecoder : Encoding
{
    public override int GetCharCount(byte[] bytes, int index, int count) => Host(bytes.AsSpan(index, count)).Length;

    public override unsafe int GetCharCount(byte* bytes, int count) => Host(new ReadOnlySpan<byte>(bytes, count)).Length;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex) =>
        Latin1.GetChars(Host(bytes.AsSpan(byteIndex, byteCount)), chars.AsSpan(charIndex));

    public override unsafe int GetChars(byte* bytes, int byteCount, char* chars, int charCount) =>
        Latin1.GetChars(Host(new ReadOnlySpan<byte>(bytes, byteCount)), new Span<char>(chars, charCount));

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetByteCount(char[] chars, int index, int count) => Latin1.GetByteCount(chars, index, count);

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    public override int GetMaxByteCount(int charCount) => charCount;

    private static ReadOnlySpan<byte> Host(ReadOnlySpan<byte> authority)
    {
        int scheme = authority.IndexOf("://"u8);
        return scheme < 0 ? authority : authority[(scheme + 3)..];
    }
}
