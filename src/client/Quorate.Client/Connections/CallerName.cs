using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>Tells which user a client's calls are made as.</summary>
internal static class CallerName
{
    /// <summary>Returns the user who logs in, or else the name in the certificate; null if the options have neither.</summary>
    public static string? Of(EtcdClientOptions options) => options.User
        ?? (options.Tls is FileTlsOptions { Client.Own: { } own } ? CertifiedName.Of(own.Read().TargetCertificate).Text : null);
}
