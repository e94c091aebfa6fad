using System.Text;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// The header in which a client announces its API version. The value only labels a metric, but a call is refused unless it is
/// valid UTF-8 (spec 02 §12).
/// </summary>
internal static class ApiVersionHeader
{
    public const string Header = "client-api-version";

    private static readonly UTF8Encoding s_strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static bool IsValid(string? version)
    {
        if (version is null || Ascii.IsValid(version))
        {
            return true;
        }

        try
        {
            s_strict.GetCharCount(Encoding.Latin1.GetBytes(version));
            return true;
        }
        catch (DecoderFallbackException)
        {
            return false;
        }
    }
}
