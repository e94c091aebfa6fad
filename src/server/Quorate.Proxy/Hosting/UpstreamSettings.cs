using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Proxy.Api;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Hosting;

/// <summary>The configuration of the connections to the members.</summary>
internal sealed record UpstreamSettings(EtcdClientOptions Options)
{
    /// <summary>The client that finds the members for all other clients, if there is one. The caller disposes it.</summary>
    public ClusterConnection? MemberFinder { get; private init; }

    public static async Task<UpstreamSettings> FromAsync(UpstreamFlags options, DiscoveryOptions discovery, EtcdLog log)
    {
        IReadOnlyList<SrvMemberAddress> found = await MemberDiscovery.FindAsync(discovery).ConfigureAwait(false);
        IReadOnlyList<string> endpoints = found.Count > 0 ? [.. found.Select(target => target.Url)] : options.Endpoints;
        if (endpoints.All(string.IsNullOrWhiteSpace))
        {
            throw new CommandException(ExitCodes.Error, "etcdclient: no available endpoints");
        }

        EtcdClientOptions client = ToOptions(options, endpoints);
        ClusterConnection members = options.Following.Connect(client, log);
        members.Follower?.Start();
        return new UpstreamSettings(client with
        {
            FollowsMembers = options.Following.IsOn,
            SharedFollower = members.Follower,
            EndpointProfile = options.Following.EndpointProfile,
            MemberRefresh = options.SyncInterval > TimeSpan.Zero ? options.SyncInterval : null,
            NeverReadsBackwards = options.NeverReadsBackwards,
            KeepsIdleConnectionsAlive = options.PingsWhenIdle,
            ForwardsTokens = true,
            LoggerFactory = new ClientLogAdapter(log),
        })
        { MemberFinder = members };
    }

    /// <param name="window">
    /// The initial HTTP/2 window of each stream in bytes: one of the <see cref="UpstreamWindowSizes"/>.
    /// </param>
    public EtcdClient CreateClient(int window) => new(Options with
    {
        WrapHandler = handler =>
            Options.Tls is null ? handler.WithWindow(window) : new ViaHeaderHandler(handler.WithWindow(window)),
        FindResponseBudget = () => ResponseMemory.Current,
    });

    private static EtcdClientOptions ToOptions(UpstreamFlags options, IReadOnlyList<string> endpoints)
    {
        var settings = new ConnectionFlagValues
        {
            Endpoints = endpoints,
            CaFile = options.CaFile,
            CertFile = options.CertFile,
            KeyFile = options.KeyFile,
            SkipsVerification = options.SkipsVerification,
            KeepAliveTime = options.PingInterval,
            KeepAliveTimeout = options.PingTimeout,
            MaxSendBytes = options.MaxSendBytes,
            MaxReceiveBytes = options.MaxReceiveBytes,
        };
        try
        {
            EtcdClientOptions client = settings.ToOptions();
            if (options.CertFile.Length > 0)
            {
                RefuseName(options.CertFile);
            }

            return client;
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
