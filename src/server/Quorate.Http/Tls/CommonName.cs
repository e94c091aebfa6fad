using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Quorate.Http.Tls;

/// <summary>
/// Reads the common name from a certificate's subject. .NET's "simple name" must not be used: if there is no common name, it
/// returns the organisation or an address, and the client would be authenticated as the user of that name.
/// </summary>
internal static class CommonName
{
    private const string Id = "2.5.4.3";

    /// <summary>Returns the common name for a log; empty if there is none, or if it is malformed.</summary>
    public static string OrEmpty(X509Certificate2 certificate)
    {
        try
        {
            return Of(certificate);
        }
        catch (Exception error) when (error is AsnContentException or ArgumentException)
        {
            return "";
        }
    }

    /// <summary>Returns the common name; empty if there is none, the last one if there are several.</summary>
    public static string Of(X509Certificate2 certificate)
    {
        string found = "";
        AsnReader names = new AsnReader(certificate.SubjectName.RawData, AsnEncodingRules.DER).ReadSequence();
        while (names.HasData)
        {
            AsnReader parts = names.ReadSetOf(skipSortOrderValidation: true);
            while (parts.HasData)
            {
                AsnReader part = parts.ReadSequence();
                if (part.ReadObjectIdentifier() == Id)
                {
                    // CAs put "*" and "&" into printable strings, which Go accepts and .NET does not.
                    var type = (UniversalTagNumber)part.PeekTag().TagValue;
                    found = type == UniversalTagNumber.PrintableString ? Encoding.Latin1.GetString(part.PeekContentBytes().Span)
                        : part.ReadCharacterString(type);
                }
            }
        }

        return found;
    }
}
