using System.Collections.Concurrent;
using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// A file of certificate revocation lists (RFC 5280 §5) in DER or PEM format. As in etcd, only the serial numbers are compared
/// (spec 06 §10.5).
/// </summary>
internal static class CertificateRevocationFile
{
    /// <summary>How etcd's error for a revoked certificate ends.</summary>
    public const string Revoked = " revoked";

    private const string Malformed = "x509: malformed crl";
    private const byte SequenceTag = 0x30;

    /// <summary>
    /// The last valid content of each configured file, with its serial numbers. Each handshake reads the file, but a long list
    /// is parsed only when it has changed.
    /// </summary>
    private static readonly ConcurrentDictionary<string, (byte[] Content, HashSet<string> Serials)> s_parsed = [];

    /// <summary>
    /// Returns the reason why one of the certificates is refused; null if none is revoked. If any list is unreadable, or the file
    /// has none, all certificates are refused.
    /// </summary>
    public static string? GetValidationError(string path, IEnumerable<X509Certificate2> certificates)
    {
        try
        {
            HashSet<string> revoked = ReadSerials(path);
            X509Certificate2? found =
                certificates.FirstOrDefault(certificate => revoked.Contains(Normal(certificate.SerialNumberBytes.Span)));
            return found is null ? null : $"transport: certificate serial {found.SerialNumber.ToLowerInvariant()}{Revoked}";
        }
        catch (AsnContentException)
        {
            return $"{Malformed} ({path} has a part that is damaged, or is no revocation list)";
        }
        catch (PemException error)
        {
            return $"{Malformed} ({error.Message})";
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    private static HashSet<string> ReadSerials(string path)
    {
        byte[] content = PemFile.Read(path);
        if (!s_parsed.TryGetValue(path, out (byte[] Content, HashSet<string> Serials) known)
            || !content.AsSpan().SequenceEqual(known.Content))
        {
            s_parsed[path] = known = (content, ParseSerials(path, content));
        }

        return known.Serials;
    }

    private static HashSet<string> ParseSerials(string path, ReadOnlyMemory<byte> rest)
    {
        List<ReadOnlyMemory<byte>> lists = [];
        while (rest.Span is [SequenceTag, ..]
            && AsnDecoder.TryReadEncodedValue(rest.Span, AsnEncodingRules.DER, out _, out int start, out _, out int length)
            && rest.Span[start..] is [SequenceTag, ..])
        {
            lists.Add(rest[..length]);
            rest = rest[length..];
        }

        lists.AddRange(PemFile.RevocationLists(path, rest.ToArray()).Select(list => new ReadOnlyMemory<byte>(list)));
        return lists.Count > 0 ? [.. lists.SelectMany(ListSerials)] : throw new PemException($"{path} has no revocation list");
    }

    private static IEnumerable<string> ListSerials(ReadOnlyMemory<byte> encoded)
    {
        AsnReader list = new AsnReader(encoded, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        if (list.PeekTag() == Asn1Tag.Integer)
        {
            list.ReadEncodedValue();
        }

        // After the version, the algorithm and the issuer comes a time. That tells a list from a certificate or a request.
        list.ReadSequence();
        list.ReadSequence();
        if (list.PeekTag() != Asn1Tag.UtcTime && list.PeekTag() != Asn1Tag.GeneralizedTime)
        {
            throw new AsnContentException();
        }

        while (list.HasData && list.PeekTag() != Asn1Tag.Sequence)
        {
            list.ReadEncodedValue();
        }

        for (AsnReader entries = list.HasData ? list.ReadSequence() : list; entries.HasData;)
        {
            yield return Normal(entries.ReadSequence().ReadIntegerBytes().Span);
        }
    }

    /// <summary>The serial number in hexadecimal, without the leading zero byte that marks it as positive.</summary>
    private static string Normal(ReadOnlySpan<byte> serial) => Convert.ToHexString(serial.TrimStart((byte)0));
}
