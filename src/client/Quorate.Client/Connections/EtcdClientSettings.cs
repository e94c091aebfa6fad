namespace Quorate.Client;

/// <summary>
/// The settings that configuration files and connection strings can contain. All properties have simple types, so every
/// configuration binder can set them, including the source generator. A null value stands for the default of
/// <see cref="EtcdClientOptions"/>.
/// </summary>
/// <remarks>
/// A binder converts values by its own rules, under which the time "5" is five days. <c>GetEtcdClientOptions</c> of
/// Quorate.Extensions.Configuration reads a section by the rules of connection strings.
/// </remarks>
public sealed class EtcdClientSettings
{
    /// <summary>
    /// A connection string (see <see cref="EtcdClientOptions.Parse"/>). The other properties override the settings in it.
    /// </summary>
    public string? ConnectionString { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Endpoints"/>
    public string[]? Endpoints { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.DiscoveryDomain"/>
    public string? DiscoveryDomain { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.DiscoveryService"/>
    public string? DiscoveryService { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.User"/>
    public string? User { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Password"/>
    public string? Password { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Token"/>
    public string? Token { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Namespace"/>
    public string? Namespace { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Profile"/>
    public string? Profile { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.AuthorityFile"/>
    public string? AuthorityFile { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.CertificateFile"/>
    public string? CertificateFile { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.KeyFile"/>
    public string? KeyFile { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.ServerName"/>
    public string? ServerName { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.CallTimeout"/>
    public TimeSpan? CallTimeout { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.ConnectTimeout"/>
    public TimeSpan? ConnectTimeout { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.AddressRefresh"/>
    public TimeSpan? AddressRefresh { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.MemberRefresh"/>
    public TimeSpan? MemberRefresh { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.FollowsMembers"/>
    public bool? FollowsMembers { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.MemberCacheFile"/>
    public string? MemberCacheFile { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.Balancing"/>
    public Balancing? Balancing { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.WaitsForMember"/>
    public bool? WaitsForMember { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.NeverReadsBackwards"/>
    public bool? NeverReadsBackwards { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.KeepAliveTime"/>
    public TimeSpan? KeepAliveTime { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.KeepAliveTimeout"/>
    public TimeSpan? KeepAliveTimeout { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.KeepsIdleConnectionsAlive"/>
    public bool? KeepsIdleConnectionsAlive { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.MaxReceiveBytes"/>
    public int? MaxReceiveBytes { get; set; }

    /// <inheritdoc cref="EtcdClientOptions.MaxSendBytes"/>
    public int? MaxSendBytes { get; set; }

    /// <summary>Converts the settings to options.</summary>
    /// <exception cref="ArgumentException">The connection string is malformed.</exception>
    public EtcdClientOptions ToOptions()
    {
        EtcdClientOptions options = ConnectionString is null ? new EtcdClientOptions()
            : EtcdClientOptions.Parse(ConnectionString);
        if (Endpoints is not null)
        {
            options = options with { Endpoints = Endpoints };
        }

        return options with
        {
            DiscoveryDomain = DiscoveryDomain ?? options.DiscoveryDomain,
            DiscoveryService = DiscoveryService ?? options.DiscoveryService,
            User = User ?? options.User,
            Password = Password ?? options.Password,
            Token = Token ?? options.Token,
            Namespace = Namespace ?? options.Namespace,
            Profile = Profile ?? options.Profile,
            AuthorityFile = AuthorityFile ?? options.AuthorityFile,
            CertificateFile = CertificateFile ?? options.CertificateFile,
            KeyFile = KeyFile ?? options.KeyFile,
            ServerName = ServerName ?? options.ServerName,
            CallTimeout = CallTimeout ?? options.CallTimeout,
            ConnectTimeout = ConnectTimeout ?? options.ConnectTimeout,
            AddressRefresh = AddressRefresh ?? options.AddressRefresh,
            MemberRefresh = MemberRefresh ?? options.MemberRefresh,
            FollowsMembers = FollowsMembers ?? options.FollowsMembers,
            MemberCacheFile = MemberCacheFile ?? options.MemberCacheFile,
            Balancing = Balancing ?? options.Balancing,
            WaitsForMember = WaitsForMember ?? options.WaitsForMember,
            NeverReadsBackwards = NeverReadsBackwards ?? options.NeverReadsBackwards,
            KeepAliveTime = KeepAliveTime ?? options.KeepAliveTime,
            KeepAliveTimeout = KeepAliveTimeout ?? options.KeepAliveTimeout,
            KeepsIdleConnectionsAlive = KeepsIdleConnectionsAlive ?? options.KeepsIdleConnectionsAlive,
            MaxReceiveBytes = MaxReceiveBytes ?? options.MaxReceiveBytes,
            MaxSendBytes = MaxSendBytes ?? options.MaxSendBytes,
        };
    }
}
