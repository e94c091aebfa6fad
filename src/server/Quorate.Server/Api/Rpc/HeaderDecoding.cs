using System.Text;

namespace Quorate.Server.Api.Rpc;

/// <summary>Selects encodings for headers that Kestrel would otherwise refuse before the services can check them.</summary>
internal static class HeaderDecoding
{
    private static readonly AuthorityEncoding s_authority = new();

    /// <summary>Returns null for the default encoding.</summary>
    public static Encoding? Of(string header) => header switch
    {
        ":authority" => s_authority,

        // Latin-1 gives one character for each byte, so that the bytes can be checked.
        _ when header.Equals(ApiVersionHeader.Header, StringComparison.OrdinalIgnoreCase) => Encoding.Latin1,
        _ => null,
    };
}
