using System.Security.Authentication;
using Quorate.Http.Tls;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;
using Quorate.Server.Security;
using Quorate.Storage.Files;

namespace Quorate.Server.Hosting;

/// <summary>Converts the flags into the TLS settings for clients and for peers, and creates self-signed certificates.</summary>
internal sealed class TlsSettings(EtcdOptions options, EtcdLog log)
{
    private readonly SecurityFlags _flags = options.Security;

    private SslProtocols Protocols =>
        (_flags.TlsMinVersion.Value == "TLS1.3" ? SslProtocols.None : SslProtocols.Tls12)
        | (_flags.TlsMaxVersion.Value == "TLS1.2" ? SslProtocols.None : SslProtocols.Tls13);

    public TlsFiles ForClients()
    {
        (string Cert, string Key) files = (_flags.CertFile.Value, _flags.KeyFile.Value);
        if (_flags.AutoTls.Value)
        {
            files = OrSelfSigned(files, "client", [.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value]);
        }

        return new TlsFiles
        {
            CertFile = files.Cert,
            KeyFile = files.Key,
            ClientCertFile = _flags.ClientCertFile.Value,
            ClientKeyFile = _flags.ClientKeyFile.Value,
            TrustedCaFile = _flags.TrustedCaFile.Value,
            ClientCertAuth = _flags.ClientCertAuth.Value,
            CrlFile = _flags.ClientCrlFile.Value,
            AllowedNames = _flags.ClientCertAllowedCn.Value,
            AllowedHostnames = _flags.ClientCertAllowedHostname.Value,
            CipherSuites = _flags.CipherSuites.Value,
            Protocols = Protocols,
        };
    }

    public TlsFiles ForPeers()
    {
        (string Cert, string Key) files = (_flags.PeerCertFile.Value, _flags.PeerKeyFile.Value);
        if (_flags.PeerAutoTls.Value)
        {
            files = OrSelfSigned(files, "peer", options.PeerListenUrls);
        }

        bool isSelfSigned = files.Cert != _flags.PeerCertFile.Value;
        return new TlsFiles
        {
            CertFile = files.Cert,
            KeyFile = files.Key,
            ClientCertFile = _flags.PeerClientCertFile.Value,
            ClientKeyFile = _flags.PeerClientKeyFile.Value,
            TrustedCaFile = _flags.PeerTrustedCaFile.Value,
            ClientCertAuth = _flags.PeerClientCertAuth.Value,
            CrlFile = _flags.PeerCrlFile.Value,
            AllowedNames = _flags.PeerCertAllowedCn.Value,
            AllowedHostnames = _flags.PeerCertAllowedHostname.Value,
            CipherSuites = _flags.CipherSuites.Value,
            Protocols = Protocols,
            SkipsAddressCheck = _flags.PeerSkipClientSanVerification.Value,
            TrustsAnyServer = isSelfSigned,
            ServerName = _flags.PeerTrustedCaFile.Value.Length == 0 ? options.Discovery.Srv.Value : "",
        };
    }

    /// <summary>Returns the configured files; if there are none, self-signed ones for the listening addresses.</summary>
    /// <param name="side">"client" or "peer".</param>
    private (string Cert, string Key) OrSelfSigned((string Cert, string Key) configured, string side, IReadOnlyList<EtcdUrl> urls)
    {
        if (configured.Cert.Length > 0 || configured.Key.Length > 0)
        {
            log.Warn($"ignoring {side} auto TLS since certs given");
            return configured;
        }

        try
        {
            LocalFileSystem.Instance.CreateDurableDirectory(options.DataDirectory);
            string directory = Path.Combine(options.DataDirectory, "fixtures", side);
            IEnumerable<string> hosts = urls.Where(url => !url.IsUnix).Select(url => url.Host);
            return SelfSignedCertificate.Ensure(directory, hosts, _flags.SelfSignedCertValidity.Value, log);
        }
        catch (IOException error)
        {
            throw new StartException($"failed to get {side} self-signed certs", ("error", error.Message));
        }
    }
}
