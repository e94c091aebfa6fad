using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Detects whether a certificate that this program is to present has an RSA key or a signature so weak that every handshake would
/// fail.
/// </summary>
internal static class WeakCertificateCheck
{
    private const int SafeBits = 2048;

    /// <summary>Returns why the certificate cannot be used; null if it can.</summary>
    public static string? GetValidationError(SslStreamCertificateContext context)
    {
        X509Certificate2? weak = context.IntermediateCertificates.Prepend(context.TargetCertificate).FirstOrDefault(IsWeak);
        if (weak is null || CanAnswerHello(context))
        {
            return null;
        }

        return BitsOf(weak) is < SafeBits and var bits
            ? $"tls: this system's TLS library refuses an RSA key of {bits} bits: use a certificate with at least {SafeBits}"
            : $"tls: this system's TLS library refuses a signature with {CertificateSignature.GetInsecureAlgorithm(weak)}";
    }

    /// <summary>Leaves out weak certificates, except the leaf and the intermediate CA that has issued it.</summary>
    public static X509Certificate2Collection WithoutWeakExtras(X509Certificate2Collection chain) =>
    [
        chain[0],
        .. chain.Skip(1).Where(each => !IsWeak(each) || (each.Subject == chain[0].Issuer && each.Subject != each.Issuer)),
    ];

    private static bool IsWeak(X509Certificate2 certificate) =>
        BitsOf(certificate) < SafeBits || CertificateSignature.GetInsecureAlgorithm(certificate) is not null;

    private static int BitsOf(X509Certificate2 certificate)
    {
        using RSA? key = certificate.GetRSAPublicKey();
        return key?.KeySize ?? int.MaxValue;
    }

    /// <summary>
    /// Whether a server can begin a handshake with this certificate. Which keys are too weak depends on the system's settings, so
    /// this tries the first step of a handshake in memory.
    /// </summary>
    private static bool CanAnswerHello(SslStreamCertificateContext context)
    {
        using var wire = new MemoryStream();
        Begin(wire, client => client.AuthenticateAsClient("localhost"));
        wire.Position = 0;
        var options = new SslServerAuthenticationOptions { ServerCertificateContext = context };
        return Begin(wire, server => server.AuthenticateAsServer(options));
    }

    /// <summary>
    /// Returns whether a handshake got as far as waiting for the other side. Nobody responds on the memory stream, so such a
    /// handshake fails with an <c>IOException</c> at the stream's end.
    /// </summary>
    private static bool Begin(MemoryStream wire, Action<SslStream> handshake)
    {
        using var stream = new SslStream(wire, leaveInnerStreamOpen: true);
        try
        {
            handshake(stream);
            return true;
        }
        catch (Exception error) when (error is IOException or AuthenticationException or CryptographicException)
        {
            return error is IOException;
        }
    }
}
