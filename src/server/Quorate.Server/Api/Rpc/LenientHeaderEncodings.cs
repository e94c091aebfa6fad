using System.Text;

namespace Quorate.Server.Api.Rpc;

/// <summary>Selects encodings for headers that Kestrel would otherwise refuse before the services can check them.</summary>
internal static class LenientHeaderEncodings
{
    private static readonly AuthorityHeaderDecoder s_authority = new();

    /// <summary>Returns the encoding with which Kestrel is to decode a header's value; null for its default.</summary>
    public static Encoding? Of(string header) => header switch
    {
        ":authority" => s_authority,

        // Latin-1 gives one character for each byte, so that ApiVersionHeader can recover the bytes and check that they are
        // UTF-8.
        _ when header.Equals(ApiVersionHeader.Header, StringComparison.OrdinalIgnoreCase) => Encoding.Latin1,
        _ => null,
    };
}
