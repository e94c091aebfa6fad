using System.Security.Authentication;
using Quorate.CommandLine;
using Quorate.Http.Http2;
using Quorate.Http.Tls;
using Quorate.Server.Hosting;
using Quorate.Server.Logging;
using Quorate.Server.Security;

namespace Quorate.Proxy.Hosting;

/// <summary>The configuration for clients: addresses, TLS and limits.</summary>
/// <param name="Limits">The limits of HTTP/2 connections.</param>
internal sealed record ListenSide(IReadOnlyList<EtcdUrl> Urls, IReadOnlyList<EtcdUrl> MetricsUrls, TlsFiles Tls,
    Http2Limits Limits)
{
    public static ListenSide From(FlagSet flags, EtcdLog log)
    {
        string address = flags.Text("listen-addr"), metrics = flags.Text("metrics-addr");
        TlsFiles tls = Files(flags, address, log);
        string url = $"{(tls.IsConfigured ? "https" : "http")}://{address}";
        foreach (string each in (string[])[url, .. metrics.Length > 0 ? [metrics] : Array.Empty<string>()])
        {
            if (EtcdUrl.GetValidationError(each) is { } fault)
            {
                throw new CommandException(ExitCodes.Error, each == url && !address.Contains(':', StringComparison.Ordinal)
                    ? $"listen tcp: address {address}: missing port in address" : fault);
            }
        }

        if (tls.IsConfigured)
        {
            try
            {
                tls.Check();
            }
            catch (IOException error)
            {
                throw new CommandException(ExitCodes.Error, error.Message);
            }
        }

        var limits = Http2Limits.Of(
            flags.Integer("max-concurrent-streams"),
            flags.Duration("grpc-keepalive-min-time"),
            flags.Duration("grpc-keepalive-interval"),
            flags.Duration("grpc-keepalive-timeout"));
        return new ListenSide(EtcdUrl.ParseList(url), EtcdUrl.ParseList(metrics), tls, limits);
    }

    private static TlsFiles Files(FlagSet flags, string address, EtcdLog log)
    {
        string certificate = flags.Text("cert-file"), key = flags.Text("key-file");
        if (flags.Boolean("auto-tls") && certificate.Length + key.Length == 0)
        {
            string directory = Path.Combine(flags.Text("data-dir"), "fixtures", "proxy");
            string host = address[..Math.Max(0, address.LastIndexOf(':'))].Trim('[', ']');
            (certificate, key) = SelfSignedCertificate.Ensure(directory, [host], flags.Integer("self-signed-cert-validity"), log);
        }

        return new TlsFiles
        {
            CertFile = certificate,
            KeyFile = key,
            TrustedCaFile = flags.Text("trusted-ca-file"),
            CrlFile = flags.Text("client-crl-file"),
            CipherSuites = [.. flags.List("listen-cipher-suites").Where(suite => suite.Length > 0)],
            Protocols = Protocols(flags),
        };
    }

    private static SslProtocols Protocols(FlagSet flags)
    {
        string lowest = flags.Text("tls-min-version"), highest = flags.Text("tls-max-version");
        foreach (string version in (string[])[lowest, highest])
        {
            if (version is not ("" or "TLS1.2" or "TLS1.3"))
            {
                throw new CommandException(ExitCodes.Error, $"unexpected TLS version \"{version}\"");
            }
        }

        return (lowest == "TLS1.3" ? SslProtocols.None : SslProtocols.Tls12)
            | (highest == "TLS1.2" ? SslProtocols.None : SslProtocols.Tls13);
    }
}
