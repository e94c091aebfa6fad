namespace Quorate.Protocol.Transport.Tls;

/// <summary>The other side has closed a TLS connection, and the message is its reason.</summary>
internal sealed class TlsAlertException(int code) : IOException(TlsAlert.Describe(code))
{
    public int Code => code;
}
