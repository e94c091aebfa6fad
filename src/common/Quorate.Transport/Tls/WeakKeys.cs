using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Transport.Tls;

/// <summary>Detects own certificates whose RSA keys are so short that every handshake would fail.</summary>
internal static class WeakKeys
{
    private const int SafeBits = 2048;
    private const int HandshakeRecord = 22;

    /// <summary>Returns why the certificate cannot be used; null if it can.</summary>
    public static string? GetValidationError(SslStreamCertificateContext context)
    {
        int bits = context.IntermediateCertificates.Append(context.TargetCertificate).Min(BitsOf);
        return bits >= SafeBits || CanAnswerHello(context) ? null
            : $"tls: this system's TLS library refuses an RSA key of {bits} bits: use a certificate with at least {SafeBits}";
    }

    private static int BitsOf(X509Certificate2 certificate)
    {
        using RSA? key = certificate.GetRSAPublicKey();
        return key?.KeySize ?? int.MaxValue;
    }

    /// <summary>The limit depends on the system's settings, so try the first step of a handshake, in memory.</summary>
    private static bool CanAnswerHello(SslStreamCertificateContext context)
    {
        using var wire = new MemoryStream();
        Begin(wire, client => client.AuthenticateAsClient("localhost"));
        long hello = wire.Length;
        wire.Position = 0;
        var options = new SslServerAuthenticationOptions { ServerCertificateContext = context };
        Begin(wire, server => server.AuthenticateAsServer(options));
        wire.Position = hello;
        return wire.ReadByte() == HandshakeRecord;
    }

    private static void Begin(MemoryStream wire, Action<SslStream> handshake)
    {
        using var stream = new SslStream(wire, leaveInnerStreamOpen: true);
        try
        {
            handshake(stream);
        }
        catch (Exception error) when (error is IOException or AuthenticationException or CryptographicException)
        {
            // Nobody answers, so it always fails. What counts is what was written.
        }
    }
}
