namespace Quorate.Protocol.Transport.Tls;

/// <summary>Tells what a file of CAs holds besides certificates in PEM.</summary>
internal static class CaBundle
{
    private const string EndOfBoundary = "CERTIFICATE---";

    /// <summary>How DER begins the OID of a part of a name or of an extension, which every CA has.</summary>
    private static ReadOnlySpan<byte> X500Oid => [0x06, 0x03, 0x55];

    private static ReadOnlySpan<byte> SignedDataOid => [0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x07, 0x02];

    /// <summary>
    /// Whether a file is meant to name no CA: it has only white space and comments, or all its certificates are commented out.
    /// Other text without a certificate, such as a server's error page, is no such statement. Nor are the zeros that a crash
    /// leaves.
    /// </summary>
    public static bool IsBlank(byte[] content)
    {
        string text = PemFile.DecodeBundle(content);
        if (string.IsNullOrWhiteSpace(text))
        {
            return content.Length == 0 || content.AsSpan().ContainsAnyExcept((byte)0);
        }

        return !text.Contains(EndOfBoundary, StringComparison.Ordinal)
            && PemFile.Decode(content).Contains(EndOfBoundary, StringComparison.Ordinal);
    }

    /// <summary>Describes a CA in a format that is not read, and how to convert it; null if the file has none.</summary>
    public static string? DescribeOtherFormat(string path, byte[] content)
    {
        string text = PemFile.DecodeBundle(content);
        if (text.Contains("-BEGIN PKCS7-", StringComparison.Ordinal) || text.Contains("-BEGIN PKCS #7", StringComparison.Ordinal))
        {
            return Describe("PKCS #7", "pkcs7 -print_certs");
        }

        if (content.AsSpan().IndexOf(SignedDataOid) >= 0)
        {
            return Describe("binary PKCS #7", "pkcs7 -inform DER -print_certs");
        }

        return content.AsSpan().IndexOf(X500Oid) >= 0 ? Describe("binary form (DER)", "x509 -inform DER") : null;

        string Describe(string format, string command) => $"{path} has a CA in {format}, which is not read. Replace that part "
            + $"with the output of `openssl {command} -in FILE`, where FILE is the CA's original file";
    }
}
