namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// A TLS file is readable but has the wrong content, or does not match another file, such as a key and its certificate.
/// </summary>
internal sealed class PemException(string message, Exception? cause = null) : IOException(message, cause);
