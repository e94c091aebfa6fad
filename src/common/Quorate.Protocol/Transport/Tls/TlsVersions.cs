using System.Security.Authentication;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Adapts the wanted versions of TLS to the operating system.</summary>
internal static class TlsVersions
{
    /// <summary>
    /// Returns the versions to enable. On macOS, .NET has no TLS 1.3, so only TLS 1.2 is enabled there if it is among the wanted
    /// versions.
    /// </summary>
    public static SslProtocols Available(SslProtocols wanted) =>
        OperatingSystem.IsMacOS() && wanted.HasFlag(SslProtocols.Tls12) ? SslProtocols.Tls12 : wanted;
}
