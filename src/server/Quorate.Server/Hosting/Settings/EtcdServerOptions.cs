using System.Globalization;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Quorate.Diagnostics.Logging;
using Quorate.Replication;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;
using LogLevel = Quorate.Diagnostics.Logging.LogLevel;

namespace Quorate.Server.Hosting;

/// <summary>
/// The settings of a member that a program runs inside itself. A property that is null has the default of its flag.
/// <see cref="Flags"/> sets flags that have no property.
/// </summary>
public sealed class EtcdServerOptions
{
    /// <summary>The name of the member, which must be unique in its cluster.</summary>
    public string Name { get; set; } = ServerFlags.Defaults.Member.Name.Value;

    /// <summary>The directory for the member's data; null for <c>NAME.etcd</c> in the current directory.</summary>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// The URLs on which the member listens for clients; null for <c>http://127.0.0.1:2379</c>, or https with a cluster secret.
    /// With port 0, the system chooses a free port, which <see cref="EtcdServer.ClientUrls"/> contains after the start.
    /// </summary>
    public string[]? ListenClientUrls { get; set; }

    /// <summary>The URLs that clients should use; null for <see cref="ListenClientUrls"/>.</summary>
    public string[]? AdvertiseClientUrls { get; set; }

    /// <summary>
    /// The URLs on which the member listens for other members; null for <c>http://127.0.0.1:2380</c>, or https with a cluster
    /// secret. With port 0, the system chooses a free port, which is only useful for a cluster of one member or with
    /// <see cref="Join"/>.
    /// </summary>
    public string[]? ListenPeerUrls { get; set; }

    /// <summary>The URLs that other members should use; null for <see cref="ListenPeerUrls"/>.</summary>
    public string[]? AdvertisePeerUrls { get; set; }

    /// <summary>
    /// All members of a new cluster as <c>name=url,name=url</c>. If it is null, the member forms a cluster alone, unless it has
    /// <see cref="Join"/>.
    /// </summary>
    public string? InitialCluster { get; set; }

    /// <summary>Whether the first start joins an existing cluster, to which this member has already been added.</summary>
    public bool JoinsExisting { get; set; }

    /// <summary>
    /// Client URLs of a cluster, as for <c>etcd --join</c>; null to use <see cref="InitialCluster"/>. Without data, the member
    /// adds itself to that cluster, and the start returns when it votes. It waits as long as there is no cluster. The flags
    /// <c>join-*</c> in <see cref="Flags"/> give certificates and credentials.
    /// </summary>
    public string[]? Join { get; set; }

    /// <summary>With <see cref="Join"/>, whether the member stays a learner, which has all data but no vote.</summary>
    public bool JoinsAsLearner { get; set; }

    /// <summary>The time between two heartbeats of the leader; null for 100 ms.</summary>
    public TimeSpan? HeartbeatInterval { get; set; }

    /// <summary>
    /// How long members wait for a silent leader before they elect a new one; null for 1 s. It must be at least five times
    /// <see cref="HeartbeatInterval"/>, and at most 50 s.
    /// </summary>
    public TimeSpan? ElectionTimeout { get; set; }

    /// <summary>
    /// The size of the database in bytes at which writes are refused; null for a quarter of the disk, from 2 to 8 GiB.
    /// </summary>
    public long? QuotaBytes { get; set; }

    /// <summary>
    /// The member's share of the program's memory in bytes; null for all that the process may use. The member behaves as in a
    /// container of this size, at least 128 MiB: it sizes its buffers by it, and limits its data to about half of it. To size
    /// only the buffers, set <c>memory-bytes</c> in <see cref="Flags"/> instead.
    /// </summary>
    public long? MemoryBytes { get; set; }

    /// <summary>Other flags of etcd, by their names without leading hyphens. They override the properties.</summary>
    public IDictionary<string, string> Flags { get; } = new Dictionary<string, string>();

    /// <summary>Creates the member's logger, with the category "Quorate.Server".</summary>
    public ILoggerFactory LoggerFactory { get; set; } = NullLoggerFactory.Instance;

    /// <inheritdoc cref="MemberOptions.LeaseTime"/>
    internal TimeProvider? LeaseTime { get; set; }

    /// <exception cref="ArgumentException">A flag has an unknown name or an invalid value.</exception>
    internal EtcdOptions ToFlags()
    {
        string scheme = Flags.ContainsKey(ServerFlags.Defaults.Security.Secret.File.Name) ? "https" : "http";
        string[] clients = ListenClientUrls ?? [$"{scheme}://127.0.0.1:2379"];
        string[] peers = ListenPeerUrls ?? [$"{scheme}://127.0.0.1:2380"];
        string advertised = string.Join(',', AdvertisePeerUrls ?? peers);
        MemberFlags member = ServerFlags.Defaults.Member;
        ClusteringFlags clustering = ServerFlags.Defaults.Clustering;
        var flags = new Dictionary<string, string>();
        Set(member.Name, Name);
        Set(member.ListenClientUrls, string.Join(',', clients));
        Set(clustering.AdvertiseClientUrls, string.Join(',', AdvertiseClientUrls ?? clients));
        Set(member.ListenPeerUrls, string.Join(',', peers));
        Set(clustering.AdvertisePeerUrls, advertised);
        bool usesJoin = Join is not null || Flags.ContainsKey(clustering.Join.Endpoints.Name);
        string? alone = usesJoin ? null : string.Join(',', advertised.Split(',').Select(url => $"{Name}={url}"));
        Set(clustering.InitialCluster, InitialCluster ?? alone);
        Set(clustering.Join.Endpoints, Join is null ? null : string.Join(',', Join));
        Set(clustering.Join.AsLearner, JoinsAsLearner ? "true" : null);
        Set(clustering.InitialClusterState, JoinsExisting ? "existing" : "new");
        Set(member.DataDir, DataDirectory);
        Set(member.HeartbeatInterval, HeartbeatInterval?.TotalMilliseconds);
        Set(member.ElectionTimeout, ElectionTimeout?.TotalMilliseconds);
        Set(member.QuotaBackendBytes, QuotaBytes);
        Set(member.MemoryBytes, MemoryBytes);
        foreach ((string name, string value) in Flags)
        {
            flags[name] = value;
        }

        return new EtcdOptions(flags);

        void Set(Flag flag, IConvertible? value)
        {
            if (value is not null)
            {
                flags[flag.Name] = value.ToString(CultureInfo.InvariantCulture);
            }
        }
    }

    internal EtcdLog OpenLog()
    {
        ILogger logger = LoggerFactory.CreateLogger("Quorate.Server");
        bool isDebug = Flags.TryGetValue(ServerFlags.Defaults.Logging.Level.Name, out string? level) && level == "debug";
        return new EtcdLog(isDebug ? LogLevel.Debug : LogLevel.Info, (severity, message, fields) =>
            logger.Log(severity switch
            {
                LogLevel.Debug => Microsoft.Extensions.Logging.LogLevel.Debug,
                LogLevel.Info => Microsoft.Extensions.Logging.LogLevel.Information,
                LogLevel.Warn => Microsoft.Extensions.Logging.LogLevel.Warning,
                LogLevel.Error => Microsoft.Extensions.Logging.LogLevel.Error,
                _ => Microsoft.Extensions.Logging.LogLevel.Critical,
            }, default, new LogLine(message, fields), null, static (line, _) => line.ToString()));
    }
}
