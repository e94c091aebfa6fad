using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Transport.Proxies;

namespace Quorate.Etcdutl.Backup;

/// <summary>
/// How the cluster is reached: flags, and variables of the environment, with the names that etcdctl has for them.
/// </summary>
internal static class SourceFlags
{
    private static readonly string[] s_names =
    [
        "endpoints", "cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify", "user", "password",
        "auth-jwt-token", "dial-timeout", "keepalive-time", "keepalive-timeout",
    ];

    public static void Add(FlagSet flags) => flags
        .Add("endpoints", FlagSet.Kind.Endpoints, "127.0.0.1:2379", "gRPC endpoints")
        .Add("cacert", FlagSet.Kind.Text, "", "verify certificates of TLS-enabled secure servers using this CA bundle")
        .Add("cert", FlagSet.Kind.Text, "", "identify secure client using this TLS certificate file")
        .Add("key", FlagSet.Kind.Text, "", "identify secure client using this TLS key file")
        .Add("insecure-transport", FlagSet.Kind.Boolean, "true", "disable transport security for client connections")
        .Add("insecure-skip-tls-verify", FlagSet.Kind.Boolean, "false", "skip server certificate verification")
        .Add("user", FlagSet.Kind.Text, "", "username[:password] for authentication")
        .Add("password", FlagSet.Kind.Text, "",
            "password for authentication (if this option is used, --user option shouldn't include password)")
        .Add("auth-jwt-token", FlagSet.Kind.Text, "", "JWT token used for authentication")
        .Add("dial-timeout", FlagSet.Kind.Duration, "2s", "dial timeout for client connections")
        .Add("keepalive-time", FlagSet.Kind.Duration, "10s", "keepalive time for client connections")
        .Add("keepalive-timeout", FlagSet.Kind.Duration, "6s", "keepalive timeout for client connections");

    /// <summary>Fills in from variables such as ETCDCTL_PASSWORD what was not given.</summary>
    /// <exception cref="CommandException">A variable has no such value.</exception>
    public static void ReadEnvironment(FlagSet flags)
    {
        foreach (string name in s_names)
        {
            string variable = "ETCDCTL_" + name.ToUpperInvariant().Replace('-', '_');
            if (!flags.IsSet(name) && Environment.GetEnvironmentVariable(variable) is { Length: > 0 } value)
            {
                flags.Set(name, flags.Accepts(name, value) ? value
                    : throw CommandException.BadArguments($"the variable {variable} has the value {GoText.Quote(value)}, which --{name} does not take"));
            }
        }
    }

    /// <summary>Options of a client for each endpoint by itself.</summary>
    /// <exception cref="CommandException">The flags contradict each other, or name files that cannot be read.</exception>
    public static IReadOnlyList<EtcdClientOptions> Read(FlagSet flags)
    {
        IReadOnlyList<string> endpoints = [.. flags.List("endpoints").Where(endpoint => endpoint.Trim().Length > 0)];
        if (endpoints.Count == 0)
        {
            throw new CommandException(ExitCodes.BadConnection, "no available endpoints");
        }

        (string? user, string? password) = ReadUser(flags);
        var options = new EtcdClientOptions
        {
            CallTimeout = TimeSpan.FromSeconds(10),
            ConnectTimeout = flags.Duration("dial-timeout"),
            User = user,
            Password = password,
            Token = flags.Text("auth-jwt-token") is { Length: > 0 } token ? token : null,
            Tls = ReadTls(flags, endpoints),
            Proxies = WebProxies.FromEnvironment((_, _) => { }),
            KeepAliveTime = flags.Duration("keepalive-time"),
            KeepAliveTimeout = flags.Duration("keepalive-timeout"),
        };
        return [.. endpoints.Select(endpoint => options with { Endpoints = [endpoint] })];
    }

    private static (string? User, string? Password) ReadUser(FlagSet flags)
    {
        string[] parts = flags.Text("user").Split(':', 2);
        string password = flags.Text("password");
        return parts[0].Length == 0 || flags.Text("auth-jwt-token").Length > 0 ? (null, null)
            : password.Length > 0 ? (flags.Text("user"), password)
            : parts is [var name, { Length: > 0 } own] ? (name, own)
            : throw CommandException.BadArguments("the user has no password: set the variable ETCDCTL_PASSWORD, or --password");
    }

    private static FileTlsOptions? ReadTls(FlagSet flags, IReadOnlyList<string> endpoints)
    {
        string certificate = flags.Text("cert"), key = flags.Text("key"), authority = flags.Text("cacert");
        bool skips = flags.Boolean("insecure-skip-tls-verify");
        if ((certificate.Length > 0) != (key.Length > 0))
        {
            throw CommandException.BadArguments("--cert and --key must be given together");
        }

        if (certificate.Length + authority.Length == 0 && !skips && flags.Boolean("insecure-transport")
            && !endpoints.Any(endpoint => endpoint.Trim().StartsWith("https://", StringComparison.Ordinal)))
        {
            return null;
        }

        try
        {
            return FileTlsOptions.Read(authority, certificate.Length > 0 ? certificate : null, key, serverName: null, skips);
        }
        catch (IOException error)
        {
            throw CommandException.BadArguments(error.Message);
        }
    }
}
