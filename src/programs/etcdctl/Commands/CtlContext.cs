using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Etcdctl.Diagnosis;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Transport.Proxies;

namespace Quorate.Etcdctl.Commands;

/// <summary>The context of a command: its flags and arguments, the connection, and the printer.</summary>
internal sealed class CtlContext(CtlCommand command, FlagSet flags, IReadOnlyList<string> arguments, int dashes,
    IReadOnlyDictionary<string, string> environment) : IDisposable
{
    private readonly List<(IReadOnlyList<string> Endpoints, FileTlsOptions? Tls)> _connections = [];
    private readonly CancellationTokenSource _ended = new();
    private Printer? _printer;
    private WebProxies? _proxies;
    private IReadOnlyList<string>? _discovered;
    private string? _typedPassword;
    private string? _token;
    private bool _mayLackQuorum;

    public CtlCommand Command => command;

    public FlagSet Flags => flags;

    public IReadOnlyList<string> Arguments => arguments;

    /// <summary>The number of arguments before a double dash; -1 if there was none.</summary>
    public int Dashes => dashes;

    public bool IsHex => flags.Boolean("hex");

    public string Format => flags.Text("write-out");

    public TimeSpan CommandTimeout => flags.Duration("command-timeout");

    public Printer Printer => _printer ??= Printer.For(Format, IsHex);

    /// <summary>The endpoints from the flag --endpoints.</summary>
    public IReadOnlyList<string> Endpoints => flags.List("endpoints");

    /// <summary>The web proxies from the environment. With --debug, prints a message when one is used.</summary>
    public WebProxies Proxies => _proxies ??= WebProxies.FromEnvironment((proxy, target) =>
    {
        if (flags.Boolean("debug"))
        {
            Console.Error.WriteLine($"connecting to {target} through the web proxy {proxy}");
        }
    });

    public string Variable(string name) => environment.GetValueOrDefault(name, "");

    /// <summary>Returns the endpoints from the DNS records of --discovery-srv; without these, those of --endpoints.</summary>
    public async Task<IReadOnlyList<string>> TargetsAsync()
    {
        string domain = flags.Text("discovery-srv");
        if (domain.Length == 0)
        {
            return Endpoints;
        }

        if (_discovered is null)
        {
            var found = new List<string>();
            foreach (ServiceTarget target in await FindAsync(domain).ConfigureAwait(false))
            {
                // As in the original etcdctl, the name ends with a dot, which marks it as complete.
                string endpoint = $"{(target.IsSecure ? "https" : "http")}://{target.Host}.:{target.Port}";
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

            _discovered = found;
        }

        return _discovered.Count > 0 ? _discovered : Endpoints;
    }

    private async Task<IReadOnlyList<ServiceTarget>> FindAsync(string domain)
    {
        try
        {
            return await ServiceDiscovery.FindClientsAsync(domain, flags.Text("discovery-srv-name"), CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (SocketException error)
        {
            throw new CommandException(ExitCodes.Error, $"dns lookup errors: {error.Message}");
        }
    }

    /// <summary>
    /// Creates a client for the endpoints. Also checks the output format, so that a wrong one fails before any call.
    /// </summary>
    /// <param name="wait">How long the login may wait for a member, if that is longer than --dial-timeout.</param>
    public async Task<EtcdClient> ConnectAsync(IReadOnlyList<string>? endpoints = null, TimeSpan wait = default)
    {
        _ = Printer;
        EtcdClient client = CreateClient(endpoints ?? await TargetsAsync().ConfigureAwait(false));

        // The client needs longer than the default of --dial-timeout to pass by a member that hangs.
        if (client.Options.Endpoints.Count > 1 && !flags.IsSet("dial-timeout"))
        {
            wait = Max(wait, CommandTimeout);
        }

        await AuthenticateAsync(client, Max(flags.Duration("dial-timeout"), wait)).ConfigureAwait(false);
        _token = client.Connection.Token;
        return client;
    }

    /// <summary>
    /// Creates a client for one of several endpoints that a command visits in turn. A learner accepts no logins, and a member
    /// that is down must not end the command. So the user logs in once at any of the given endpoints, and the token serves all.
    /// </summary>
    public async Task<EtcdClient> ConnectToOneAsync(string endpoint)
    {
        _ = Printer;
        if (_token is null && Credentials().User is not null)
        {
            await (await ConnectAsync().ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
        }

        EtcdClient client = CreateClient([endpoint]);
        client.Connection.Token = _token ?? client.Connection.Token;
        return client;
    }

    private EtcdClient CreateClient(IReadOnlyList<string> targets)
    {
        if (targets.All(target => target.Trim().Length == 0))
        {
            throw new CommandException(ExitCodes.BadConnection, "etcdclient: no available endpoints");
        }

        (string? user, string? password) = Credentials();
        FileTlsOptions? tls = Tls(targets);
        Watch(targets, tls);
        return new EtcdClient(new EtcdClientOptions
        {
            Endpoints = targets,
            CallTimeout = command.HasTimeout ? CommandTimeout : null,
            WaitsForMember = true,
            User = user,
            Password = password,
            Token = flags.Text("auth-jwt-token") is { Length: > 0 } token ? token : null,
            Tls = tls,
            Proxies = Proxies,
            KeepAliveTime = Max(flags.Duration("keepalive-time"), TimeSpan.FromSeconds(10)),
            KeepAliveTimeout = Max(flags.Duration("keepalive-timeout"), TimeSpan.FromSeconds(1)),
            MaxReceiveBytes = flags.Integer("max-recv-bytes") is > 0 and long receive ? int.CreateSaturating(receive) : null,
            MaxSendBytes = flags.Integer("max-request-bytes") is > 0 and long send ? int.CreateSaturating(send) : null,
        });
    }

    /// <summary>Connects, makes one call, and returns the response.</summary>
    public async Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, bool isRead = false)
    {
        await using EtcdClient client = await ConnectAsync().ConfigureAwait(false);
        return await client.CallAsync(call, isRead).ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until a member answers. Unary calls do that by themselves, but opening a stream fails at once if no member is
    /// available. Throws <see cref="EtcdException"/> or <see cref="OperationCanceledException"/> if no member answers in time.
    /// </summary>
    /// <param name="limit">The maximum time to wait; null for no limit.</param>
    public static Task WaitForMemberAsync(EtcdClient client, CancellationToken cancellation, TimeSpan? limit = null) =>
        client.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options),
            isRead: true, cancellation, limit);

    /// <summary>Returns the message for an error. If no member has answered, it includes the reason.</summary>
    /// <param name="endpoint">The endpoint that was called; null for all endpoints of the command.</param>
    public async Task<string> ExplainAsync(Exception error, string? endpoint = null)
    {
        if (Symptoms.MayLackQuorum(error))
        {
            _mayLackQuorum = true;
        }

        string text = ErrorText.Of(error);
        if (!Symptoms.IsUnanswered(error))
        {
            return text;
        }

        var causes = new List<string>();
        foreach ((IReadOnlyList<string> endpoints, FileTlsOptions? tls) in _connections.ToArray())
        {
            if (endpoint is null || (endpoints.Count == 1 && endpoints[0] == endpoint))
            {
                causes.AddRange((await ConnectionCheck.FindCausesAsync(endpoints, tls, _ended.Token)
                    .ConfigureAwait(false)).OfType<string>());
            }
        }

        return causes.Count == 0 ? text : $"{text}: {string.Join("; ", causes.Distinct())}";
    }

    /// <summary>
    /// If an error that was explained may come from a lost quorum, says which voters are missing and what to do; otherwise null.
    /// </summary>
    public async Task<string?> FindMissingVotersAsync()
    {
        if (!_mayLackQuorum || _connections.Count == 0)
        {
            return null;
        }

        var options = new EtcdClientOptions
        {
            Endpoints = [.. _connections.SelectMany(connection => connection.Endpoints).Distinct()],
            Token = flags.Text("auth-jwt-token") is { Length: > 0 } token ? token : null,
            Tls = _connections[0].Tls,
            Proxies = Proxies,
        };
        return await new QuorumCheck(options).ExplainAsync().ConfigureAwait(false);
    }

    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
    }

    /// <summary>
    /// Remembers a connection, so that an error can be explained later. If the command waits without a time limit, it soon prints
    /// the reason for waiting.
    /// </summary>
    private void Watch(IReadOnlyList<string> endpoints, FileTlsOptions? tls)
    {
        _connections.Add((endpoints, tls));
        if (!command.HasTimeout)
        {
            _ = WarnAsync(endpoints, tls, _ended.Token);
        }
    }

    private async Task WarnAsync(IReadOnlyList<string> endpoints, FileTlsOptions? tls, CancellationToken ended)
    {
        await Task.Delay(Max(flags.Duration("dial-timeout"), TimeSpan.FromSeconds(1)), ended)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string?[] causes = ended.IsCancellationRequested ? [null]
            : await ConnectionCheck.FindCausesAsync(endpoints, tls, ended).ConfigureAwait(false);
        if (causes.All(cause => cause is not null) && !ended.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync($"Waiting for a member: {string.Join("; ", causes)}").ConfigureAwait(false);
        }
    }

    private (string? User, string? Password) Credentials()
    {
        string user = flags.Text("user"), password = flags.Text("password");
        if (user.Length == 0 || flags.Text("auth-jwt-token").Length > 0)
        {
            return (null, null);
        }

        if (password.Length > 0)
        {
            return (user, password);
        }

        string[] parts = user.Split(':', 2);
        if (parts.Length == 2)
        {
            return parts[1].Length == 0 ? (null, null) : (parts[0], parts[1]);
        }

        return (user, _typedPassword ??= Passwords.Ask("Password: "));
    }

    /// <summary>Creates a client for the destination cluster of "make-mirror". Its flags begin with "dest-".</summary>
    public async Task<EtcdClient> ConnectToDestinationAsync(string endpoint)
    {
        string user = flags.Text("dest-user"), password = flags.Text("dest-password");
        if (user.Length > 0 && password.Length == 0)
        {
            string[] parts = user.Split(':', 2);
            (user, password) = parts.Length == 2 ? (parts[0], parts[1]) : (user, Passwords.Ask("Destination Password: "));
        }

        IReadOnlyList<string> targets = EndpointList.Parse(endpoint);
        FileTlsOptions? tls = Tls("dest-", !flags.Boolean("dest-insecure-transport"), skips: false, targets);
        Watch(targets, tls);
        var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = targets,
            CallTimeout = null,
            WaitsForMember = true,
            User = user.Length > 0 ? user : null,
            Password = password,
            Tls = tls,
            Proxies = Proxies,
        });
        await AuthenticateAsync(client, flags.Duration("dial-timeout")).ConfigureAwait(false);
        return client;
    }

    /// <summary>Authenticates before the first call, so that a wrong password has its own exit code.</summary>
    private static async Task AuthenticateAsync(EtcdClient client, TimeSpan limit)
    {
        using var cancellation = new CancellationTokenSource(limit);
        try
        {
            await client.AuthenticateAsync(cancellation.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            await client.DisposeAsync().ConfigureAwait(false);
            Exception cause = cancellation.IsCancellationRequested ? EtcdErrors.ContextDeadlineExceeded : error;
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(cause), cause);
        }
    }

    /// <summary>Returns the TLS options for some endpoints; null to connect without TLS.</summary>
    public FileTlsOptions? Tls(IReadOnlyList<string> endpoints)
    {
        bool skips = flags.Boolean("insecure-skip-tls-verify");
        return Tls("", skips || !flags.Boolean("insecure-transport"), skips, endpoints);
    }

    private FileTlsOptions? Tls(string prefix, bool isAsked, bool skips, IReadOnlyList<string> endpoints)
    {
        string cert = flags.Text(prefix + "cert"), key = flags.Text(prefix + "key"), authority = flags.Text(prefix + "cacert");
        foreach ((string name, string value) in ((string, string)[])[("cert", cert), ("key", key), ("cacert", authority)])
        {
            if (flags.IsSet(prefix + name) && value.Length == 0)
            {
                throw CommandException.BadArguments($"empty string is passed to --{prefix}{name} option");
            }
        }

        bool isWanted = cert.Length + key.Length + authority.Length > 0 || isAsked
            || endpoints.Any(endpoint => endpoint.Trim().StartsWith("https://", StringComparison.Ordinal));
        if (!isWanted)
        {
            return null;
        }

        if ((cert.Length > 0) != (key.Length > 0))
        {
            throw CommandException.BadArguments($"KeyFile and CertFile must both be present[key: {key}, cert: {cert}]");
        }

        // Also accept a certificate for the domain in which the endpoints were discovered, unless endpoints without TLS are
        // accepted anyway.
        string? domain = flags.Boolean("insecure-discovery") ? null : flags.Text("discovery-srv");
        try
        {
            return FileTlsOptions.Read(authority, cert.Length > 0 ? cert : null, key, serverName: null, skips, domain);
        }
        catch (IOException error)
        {
            throw CommandException.BadArguments(error.Message);
        }
    }

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
