namespace Quorate.Transport.Tls;

/// <summary>A TLS file is readable but has the wrong content, or does not belong to another one.</summary>
internal sealed class PemException(string message, Exception? cause = null) : IOException(message, cause);
