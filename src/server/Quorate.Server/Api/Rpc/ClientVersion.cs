using System.Text;

namespace Quorate.Server.Api.Rpc;

/// <summary>The API version that a client announces. It is only counted, but it has to be valid text (spec 02 §12).</summary>
internal static class ClientVersion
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
