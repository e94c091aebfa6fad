using System.Net.Security;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Supplies the certificate for each handshake, so that it can be renewed while a program runs.</summary>
internal interface ICertificateSource
{
    /// <summary>Why the last read fell back on the earlier content of a file; null if it did not.</summary>
    IOException? Error { get; }

    /// <summary>Returns the certificate with its key and its intermediate certificates.</summary>
    /// <exception cref="IOException">A file is unreadable or invalid, and has never been valid.</exception>
    SslStreamCertificateContext Read();
}
