using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Reads an attribute of a certificate's subject as Go does.</summary>
internal static class SubjectAttribute
{
    public const string CommonName = "2.5.4.3";
    public const string Unit = "2.5.4.11";

    /// <summary>
    /// Returns the attribute with the given OID; null if it is missing or malformed. That suits logs, where a malformed subject
    /// is no reason to fail.
    /// </summary>
    public static string? OrNull(X509Certificate2 certificate, string id)
    {
        try
        {
            return Of(certificate, id);
        }
        catch (Exception error) when (error is AsnContentException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Returns the attribute with the given OID; null if there is none, the last one if there are several.</summary>
    public static string? Of(X509Certificate2 certificate, string id)
    {
        string? found = null;
        AsnReader names = new AsnReader(certificate.SubjectName.RawData, AsnEncodingRules.DER).ReadSequence();
        while (names.HasData)
        {
            AsnReader parts = names.ReadSetOf(skipSortOrderValidation: true);
            while (parts.HasData)
            {
                AsnReader part = parts.ReadSequence();
                if (part.ReadObjectIdentifier() == id)
                {
                    // CAs put "*" and "&" into printable strings, which Go accepts and .NET does not. So their bytes are decoded
                    // here without a check.
                    var type = (UniversalTagNumber)part.PeekTag().TagValue;
                    found = type == UniversalTagNumber.PrintableString ? Encoding.Latin1.GetString(part.PeekContentBytes().Span)
                        : part.ReadCharacterString(type);
                }
            }
        }

        return found;
    }
}
