using System.Net.Sockets;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Transport.Issuing;
using Quorate.Transport.Proxies;
using Quorate.Transport.Tls;

namespace Quorate.Tools;

/// <summary>The flags with which etcdctl and etcdutl reach a cluster (spec 07 §2).</summary>
/// <param name="askPassword">Supplies the password of a user that was given without one. It is called at most once.</param>
/// <param name="prefix">The prefix of the flags for TLS and the user, for a command that calls a second cluster.</param>
internal sealed class ConnectionFlags(FlagSet flags, WebProxies proxies, Func<string> askPassword, string prefix = "")
{
    private IReadOnlyList<string>? _discovered;
    private string? _password;

    /// <summary>The endpoints of --endpoints, or else those of the profile.</summary>
    public IReadOnlyList<string> Endpoints =>
        !flags.IsSet("endpoints") && Profile is { } profile ? profile.Endpoints : flags.List("endpoints");

    /// <summary>Null without --cluster-secret. A second cluster never gets the secret of the first one.</summary>
    public ReloadingFile<ClusterSecret>? Secret => field ??=
        prefix.Length == 0 && flags.Text("cluster-secret") is { Length: > 0 } path
            ? ReadFiles(() => ClusterSecret.Open(path)) : null;

    private Profile? Profile =>
        field ??= flags.Text(prefix + "profile") is { Length: > 0 } path ? ReadFiles(() => new Profile(path)) : null;

    /// <summary>The profile as the source of a certificate, and not only of endpoints.</summary>
    private Profile? Credentials => field ??= Profile is { } profile ? WarnOfExpiry(profile) : null;

    /// <param name="commandTimeout">The default of --command-timeout.</param>
    public static IEnumerable<FlagSet.Flag> Define(string commandTimeout = "5s") => new FlagSet()
        .Add("endpoints", FlagSet.Kind.Endpoints, "127.0.0.1:2379", "Comma-separated client addresses of the members")
        .Add("profile", FlagSet.Kind.Text, "",
            "File with endpoints, CAs and credentials, from \"etcdctl cluster init\" or \"etcdctl cluster issue\"")
        .Add("cluster-secret", FlagSet.Kind.Text, "", "File with the cluster secret, which authenticates the command as root")
        .Add("dial-timeout", FlagSet.Kind.Duration, "2s",
            "Timeout for connecting to a member, where less than 2s counts as 2s. In etcdctl, it also limits authentication")
        .Add("command-timeout", FlagSet.Kind.Duration, commandTimeout, "Timeout for each short request, such as a get or a put")
        .Add("keepalive-time", FlagSet.Kind.Duration, "2s",
            "Idle time after which the connection is checked with a ping; less than 10s counts as 10s, and 0 disables pings")
        .Add("keepalive-timeout", FlagSet.Kind.Duration, "6s", "Close the connection if a ping gets no response within this time")
        .Add("max-request-bytes", FlagSet.Kind.Bytes, "0", "Largest request to send, in bytes; 0 means no limit in the client")
        .Add("max-recv-bytes", FlagSet.Kind.Bytes, "0", "Largest response to accept, in bytes; 0 means no limit")
        .Add("insecure-transport", FlagSet.Kind.Boolean, "true",
            "Connect without TLS, unless an https:// endpoint or another TLS flag is given")
        .Add("insecure-discovery", FlagSet.Kind.Boolean, "true", "Also use endpoints without TLS that --discovery-srv finds")
        .Add("insecure-skip-tls-verify", FlagSet.Kind.Boolean, "false", "Do not verify the servers' certificates (insecure)")
        .Add("cert", FlagSet.Kind.Text, "", "File with the TLS client certificate")
        .Add("key", FlagSet.Kind.Text, "", "File with the private key of the TLS client certificate")
        .Add("cacert", FlagSet.Kind.Text, "", "File with the CA certificates that verify the servers' certificates")
        .Add("auth-jwt-token", FlagSet.Kind.Text, "", "JWT to authenticate with, instead of a user and a password")
        .Add("user", FlagSet.Kind.Text, "",
            "User to authenticate as, in the form NAME or NAME:PASSWORD; without a password, etcdctl asks for it")
        .Add("password", FlagSet.Kind.Text, "", "Password of the user; --user must then be only the name")
        .Add("discovery-srv", FlagSet.Kind.Text, "", "Domain whose DNS SRV records list the endpoints", 'd')
        .Add("discovery-srv-name", FlagSet.Kind.Text, "",
            "Suffix of the SRV service name, for a domain that has several clusters")
        .All;

    /// <summary>Returns the environment variable of a flag.</summary>
    public static string Variable(string flag) => "ETCDCTL_" + flag.ToUpperInvariant().Replace('-', '_');

    /// <summary>Returns the endpoints from the DNS records of --discovery-srv; without these, those of --endpoints.</summary>
    /// <exception cref="CommandException">An endpoint is invalid, or the domain has no records.</exception>
    public async Task<IReadOnlyList<string>> FindEndpointsAsync()
    {
        _discovered ??= flags.Text("discovery-srv") is { Length: > 0 } domain
            ? await DiscoverAsync(domain).ConfigureAwait(false)
            : [];
        return _discovered.Count > 0 ? _discovered : Endpoints;
    }

    /// <exception cref="CommandException">There is no endpoint, or the TLS files cannot be used.</exception>
    public EtcdClientOptions ToOptions(IReadOnlyList<string> endpoints) => endpoints.All(string.IsNullOrWhiteSpace)
        ? throw new CommandException(ExitCodes.BadConnection, "etcdclient: no available endpoints")
        : ReadFiles(ToSettings(endpoints).ToOptions);

    /// <summary>Returns the TLS options for some endpoints; null to connect without TLS.</summary>
    /// <exception cref="CommandException">The TLS files cannot be used.</exception>
    public FileTlsOptions? ReadTls(IReadOnlyList<string> endpoints) => ReadFiles(ToSettings(endpoints).ReadTls);

    /// <summary>Returns the TLS options of a secret, or else of a profile; null if there is neither.</summary>
    public static FileTlsOptions? TlsOf(ReloadingFile<ClusterSecret>? secret, Func<Profile?> readProfile)
    {
        if (secret is not null)
        {
            return FileTlsOptions.Of(RenewingCertificate.OfRoot(secret, "command line", RenewingCertificate.DefaultLifetime));
        }

        return readProfile() is { } profile ? FileTlsOptions.Of(profile) : null;
    }

    /// <summary>Warns on standard error if a profile expires soon or has expired, and returns it.</summary>
    public static Profile WarnOfExpiry(Profile profile)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        var expiry = Expiry.Of(profile.Read().TargetCertificate, backdating: CertificateAuthority.ClockTolerance);
        if (now > expiry.Warning)
        {
            Console.Error.WriteLine($"Warning: {profile.Path} {expiry.Describe(now)}. Renew it with `etcdctl cluster issue`.");
        }

        return profile;
    }

    private static T ReadFiles<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (IOException error)
        {
            throw CommandException.BadArguments(error.Message);
        }
    }

    private ConnectionSettings ToSettings(IReadOnlyList<string> endpoints)
    {
        var settings = new ConnectionSettings
        {
            Endpoints = endpoints,
            Tls = TlsOf(Secret, () => Credentials),
            CaFile = flags.Text(prefix + "cacert"),
            CertFile = flags.Text(prefix + "cert"),
            KeyFile = flags.Text(prefix + "key"),
            RequiresTls = !flags.Boolean(prefix + "insecure-transport"),
            User = flags.Text(prefix + "user"),
            Password = flags.Text(prefix + "password"),
            AskPassword = () => _password ??= askPassword(),
            DialTimeout = flags.Duration("dial-timeout"),
            CallTimeout = flags.Duration("command-timeout"),
            KeepAliveTime = flags.Duration("keepalive-time"),
            KeepAliveTimeout = flags.Duration("keepalive-timeout"),
            MaxSendBytes = flags.Integer("max-request-bytes"),
            MaxReceiveBytes = flags.Integer("max-recv-bytes"),
            Proxies = proxies,
        };

        // A second cluster gets neither the token of the first one nor its exceptions from verification.
        settings = prefix.Length > 0 ? settings : settings with
        {
            Token = flags.Text("auth-jwt-token"),
            SkipsVerification = flags.Boolean("insecure-skip-tls-verify"),
            AlternativeName = flags.Boolean("insecure-discovery") ? "" : flags.Text("discovery-srv"),
        };
        return settings is { Tls: null } or { CaFile: "", CertFile: "", KeyFile: "", SkipsVerification: false } ? settings
            : throw CommandException.BadArguments($"--{(Secret is null ? prefix + "profile" : "cluster-secret")} provides the "
                + "certificates: remove the other TLS flags, and variables such as ETCDCTL_CACERT");
    }

    private async Task<IReadOnlyList<string>> DiscoverAsync(string domain)
    {
        IReadOnlyList<ServiceTarget> targets;
        try
        {
            targets = await ServiceDiscovery.FindClientsAsync(domain, flags.Text("discovery-srv-name"), CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (SocketException error)
        {
            throw new CommandException(ExitCodes.Error, $"dns lookup errors: {error.Message}");
        }

        var found = new List<string>();
        foreach (ServiceTarget target in targets)
        {
            // As in the original etcdctl, the name ends with a dot, which marks it as complete.
            string endpoint = (target with { Host = $"{target.Host}." }).Url;
            if (flags.Boolean("insecure-discovery") || target.IsSecure)
            {
                found.Add(endpoint);
            }
            else
            {
                await Console.Error.WriteLineAsync($"ignoring discovered insecure endpoint {GoText.Quote(endpoint)}")
                    .ConfigureAwait(false);
            }
        }

        return found;
    }
}
