using System.Net.Security;
using System.Security.Cryptography;
using Quorate.Client.Connections;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client;

/// <summary>Creates the TLS options of a client from PEM files.</summary>
public static class EtcdTls
{
    /// <summary>
    /// Creates options for <see cref="EtcdClientOptions.Tls"/>. The client verifies certificates like etcd's own client: it
    /// trusts every certificate in the authority file, and downloads nothing. RSA and ECDSA keys work everywhere, Ed25519 keys on
    /// Linux.
    /// </summary>
    /// <param name="authorityFile">
    /// A file with the trusted CAs; null to trust those of the system. The client reads it again for each connection.
    /// </param>
    /// <param name="certificateFile">
    /// A file with the client's certificate, followed by any intermediate certificates; null for none. The client reads it again
    /// for each connection.
    /// </param>
    /// <param name="keyFile">A file with the private key; null if it is in the certificate file.</param>
    /// <param name="serverName">The name that the member's certificate must contain; null for the host of the endpoint.</param>
    /// <param name="skipsVerification">Accept every certificate. Use it only for tests.</param>
    /// <exception cref="CryptographicException">
    /// A file has no certificate, or the key is unusable or belongs to another certificate.
    /// </exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static SslClientAuthenticationOptions FromFiles(string? authorityFile = null, string? certificateFile = null,
        string? keyFile = null, string? serverName = null, bool skipsVerification = false)
    {
        try
        {
            return FileTlsOptions.Read(authorityFile, certificateFile, keyFile, serverName, skipsVerification);
        }
        catch (PemException error)
        {
            throw new CryptographicException(error.Message, error);
        }
    }
}
