using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// A certificate revocation list (RFC 5280 §5) in DER or PEM format. As in etcd, only the serial numbers are compared
/// (spec 06 §10.5).
/// </summary>
internal static class CertificateRevocationFile
{
    /// <summary>How etcd's error for a revoked certificate ends.</summary>
    public const string Revoked = " revoked";

    /// <summary>
    /// Returns the reason why one of the certificates is refused; null if none is revoked. If the list is unreadable, all
    /// certificates are refused.
    /// </summary>
    public static string? GetValidationError(string path, IEnumerable<X509Certificate2> certificates)
    {
        try
        {
            HashSet<string> revoked = Serials(PemFile.Read(path));
            X509Certificate2? found =
                certificates.FirstOrDefault(certificate => revoked.Contains(Normal(certificate.SerialNumberBytes.Span)));
            return found is null ? null : $"transport: certificate serial {found.SerialNumber.ToLowerInvariant()}{Revoked}";
        }
        catch (AsnContentException)
        {
            return "x509: malformed crl";
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    private static HashSet<string> Serials(byte[] content)
    {
        string text = System.Text.Encoding.ASCII.GetString(content);
        if (PemEncoding.TryFind(text, out PemFields fields))
        {
            content = Convert.FromBase64String(text[fields.Base64Data]);
        }

        var serials = new HashSet<string>(StringComparer.Ordinal);
        AsnReader list = new AsnReader(content, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        while (list.HasData)
        {
            // The revoked certificates are the only sequence in the list whose elements are sequences that begin with a number.
            if (list.PeekTag() != Asn1Tag.Sequence)
            {
                list.ReadEncodedValue();
                continue;
            }

            AsnReader entries = list.ReadSequence();
            while (entries.HasData && entries.PeekTag() == Asn1Tag.Sequence)
            {
                AsnReader entry = entries.ReadSequence();
                if (entry.HasData && entry.PeekTag() == Asn1Tag.Integer)
                {
                    serials.Add(Normal(entry.ReadIntegerBytes().Span));
                }
            }
        }

        return serials;
    }

    /// <summary>The serial number in hexadecimal, without the leading zero byte that marks it as positive.</summary>
    private static string Normal(ReadOnlySpan<byte> serial) => Convert.ToHexString(serial.TrimStart((byte)0));
}
