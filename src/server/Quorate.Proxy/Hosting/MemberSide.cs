using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Proxy.Api;
using Quorate.Proxy.Commands;
using Quorate.Server.Logging;

namespace Quorate.Proxy.Hosting;

/// <summary>The configuration of the connections to the members.</summary>
internal sealed record MemberSide(EtcdClientOptions Options)
{
    // Lower limits for the keepalive flags. A member closes connections that are pinged more often; etcd's client has the same
    // limits (spec 03 §9).
    private static readonly TimeSpan s_minPingInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_minPingTimeout = TimeSpan.FromSeconds(1);

    public static async Task<MemberSide> FromAsync(UpstreamOptions options, DiscoveryOptions discovery, EtcdLog log)
    {
        IReadOnlyList<ServiceTarget> found = await MemberDiscovery.FindAsync(discovery).ConfigureAwait(false);
        IReadOnlyList<string> endpoints = found.Count > 0 ? [.. found.Select(target => target.Url)] : options.Endpoints.Value;
        if (endpoints.All(string.IsNullOrWhiteSpace))
        {
            throw new CommandException(ExitCodes.Error, "etcdclient: no available endpoints");
        }

        TimeSpan sync = options.SyncInterval;
        TimeSpan ping = options.PingInterval;
        TimeSpan pingTimeout = options.PingTimeout;
        int? maxReceiveBytes = Limit(options.MaxReceiveBytes);
        SslClientAuthenticationOptions? tls = Tls(options);
        return new MemberSide(new EtcdClientOptions
        {
            Endpoints = tls is null ? endpoints : [.. endpoints.Select(Secure)],
            MemberRefresh = sync > TimeSpan.Zero ? sync : null,
            CallTimeout = null,
            NeverReadsBackwards = options.NeverReadsBackwards,
            KeepAliveTime = ping > TimeSpan.Zero ? AtLeast(s_minPingInterval, ping) : Timeout.InfiniteTimeSpan,
            KeepAliveTimeout = AtLeast(s_minPingTimeout, pingTimeout),
            KeepsIdleConnectionsAlive = options.PingsWhenIdle,
            MaxSendBytes = Limit(options.MaxSendBytes),
            MaxReceiveBytes = maxReceiveBytes,
            Tls = tls,
            ForwardsTokens = true,
            WrapHandler = handler => new ResponseGate(handler, maxReceiveBytes ?? int.MaxValue),
            Interceptor = new LargeMessages(),
            LoggerFactory = new ClientLogs(log),
        });
    }

    private static TimeSpan AtLeast(TimeSpan minimum, TimeSpan value) => value < minimum ? minimum : value;

    private static string Secure(string endpoint) =>
        endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : $"https://{endpoint}";

    private static int? Limit(long bytes) => bytes is > 0 and < int.MaxValue ? (int)bytes : null;

    private static SslClientAuthenticationOptions? Tls(UpstreamOptions options)
    {
        string certificate = options.CertFile, key = options.KeyFile, authorities = options.CaFile;
        bool skips = options.SkipsVerification;
        if (certificate.Length == 0 != (key.Length == 0))
        {
            throw new CommandException(ExitCodes.Error,
                $"KeyFile and CertFile must both be present[key: {key}, cert: {certificate}]");
        }

        if (certificate.Length + authorities.Length == 0 && !skips)
        {
            return null;
        }

        try
        {
            if (certificate.Length > 0)
            {
                RefuseName(certificate);
            }

            return EtcdTls.FromFiles(authorities.Length > 0 ? authorities : null, certificate.Length > 0 ? certificate : null,
                key.Length > 0 ? key : null, skipsVerification: skips);
        }
        catch (Exception error) when (error is IOException or CryptographicException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCodes.Error, error.Message);
        }
    }

    /// <summary>
    /// Refuses a client certificate with a common name. The members would treat every client of the proxy as the user of that
    /// name.
    /// </summary>
    private static void RefuseName(string file)
    {
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(file);
        string name = certificate.SubjectName.EnumerateRelativeDistinguishedNames()
            .FirstOrDefault(part => part.GetSingleElementType().Value == "2.5.4.3")?.GetSingleElementValue() ?? "";
        if (name.Length > 0)
        {
            throw new CommandException(ExitCodes.Error, $"cert has non empty Common Name ({name}): {file}");
        }
    }
}
