using Grpc.Core;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Etcdctl.Diagnosis;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>The context of a command: its flags and arguments, the connection, and the printer.</summary>
internal sealed class CtlContext(CtlCommand command, FlagSet flags, IReadOnlyList<string> arguments, int dashes,
    IReadOnlyDictionary<string, string> environment) : IDisposable
{
    private readonly List<(IReadOnlyList<string> Endpoints, FileTlsOptions? Tls, ConnectionCheck Check)> _connections = [];
    private readonly CancellationTokenSource _ended = new();
    private Printer? _printer;
    private WebProxies? _proxies;
    private string? _token;
    private bool _mayLackQuorum;

    public CtlCommand Command => command;

    public FlagSet Flags => flags;

    public IReadOnlyList<string> Arguments => arguments;

    /// <summary>The number of arguments before a double dash; -1 if there was none.</summary>
    public int Dashes => dashes;

    /// <summary>Whether --cluster has left out a member, so that the command fails even if the others succeed.</summary>
    public bool HasSkippedMember { get; set; }

    public bool IsHex => flags.Get(CtlFlags.Hex);

    public string Format => flags.Get(CommonFlags.Format);

    public TimeSpan CommandTimeout => flags.Get(ConnectionFlags.CommandTimeout);

    public Printer Printer => _printer ??= Printer.For(Format, IsHex);

    /// <inheritdoc cref="ConnectionFlags.Endpoints"/>
    public IReadOnlyList<string> Endpoints => Connection.Endpoints;

    /// <summary>The current content of the file that --cluster-secret names; null without that flag.</summary>
    public ClusterSecret? Secret => Connection.Secret?.Read();

    /// <summary>
    /// The web proxies that the environment variables name. With --debug, each use of one is reported on standard error.
    /// </summary>
    public WebProxies Proxies => _proxies ??= WebProxies.FromEnvironment((proxy, target) =>
    {
        if (flags.Get(CtlFlags.Debug))
        {
            Console.Error.WriteLine($"connecting to {target} through the web proxy {proxy}");
        }
    });

    private ConnectionFlags Connection => field ??= ReadConnectionFlags(ConnectionFlags.Own, "Password: ");

    public string Variable(string name) => environment.GetValueOrDefault(name, "");

    /// <summary>
    /// Returns the endpoints from the DNS records of --discovery-srv. Returns <c>Endpoints</c> if that flag is not given, or if
    /// all discovered endpoints are ignored as insecure. It fails if the domain has no records.
    /// </summary>
    public Task<IReadOnlyList<string>> TargetsAsync() => Connection.FindEndpointsAsync();

    /// <summary>Returns the targets, or the remembered members if the command may move to those and no target answers.</summary>
    public async Task<IReadOnlyList<string>> FindCurrentTargetsAsync()
    {
        IReadOnlyList<string> targets = await TargetsAsync().ConfigureAwait(false);
        await using var cluster =
            new ClusterConnection(Connection.Following(Connection.ToOptions(targets), CommandLifetime.Short, Variable));
        cluster.Follower?.Start();
        await cluster.SettleAsync(CancellationToken.None).ConfigureAwait(false);
        return cluster.Endpoints.Names;
    }

    /// <summary>
    /// Creates a client for the given endpoints, or else for those of the command, and logs in if there is a user. It first
    /// checks the output format, so that a wrong one fails before any call.
    /// </summary>
    /// <param name="wait">How long the login may wait for a member, if that is longer than --dial-timeout.</param>
    /// <param name="rotates">
    /// Whether calls go to the members in turn, to spread load or to poll. If false, they stay with the member that handled the
    /// login for as long as that member works.
    /// </param>
    /// <param name="adjust">Changes the options that the flags have set.</param>
    public async Task<EtcdClient> ConnectAsync(IReadOnlyList<string>? endpoints = null, TimeSpan wait = default,
        bool rotates = false, Func<EtcdClientOptions, EtcdClientOptions>? adjust = null)
    {
        _ = Printer;
        EtcdClient client = CreateClient(Connection, endpoints ?? await TargetsAsync().ConfigureAwait(false),
            rotates ? Balancing.RoundRobin : Balancing.Sticky, adjust: adjust, isForCluster: endpoints is null);

        // If one of several members hangs, the login needs time to give up on it and try another. The default of --dial-timeout
        // is too short for that.
        bool hasChoice = client.Options.Endpoints.Count > 1 || client.Connection.Follower?.Members.Known is not null;
        if (hasChoice && !flags.IsSet(ConnectionFlags.DialTimeout))
        {
            wait = Max(wait, CommandTimeout);
        }

        await AuthenticateAsync(client, Max(flags.Get(ConnectionFlags.DialTimeout), wait)).ConfigureAwait(false);
        _token = client.Connection.Token;
        return client;
    }

    /// <summary>
    /// Creates a client for one of several endpoints that a command visits in turn. Go etcd's learner accepts no logins, and a
    /// member that is down must not end the command. So the user logs in only once, at any of the command's endpoints, and all
    /// these clients use that token.
    /// </summary>
    public async Task<EtcdClient> ConnectToOneAsync(string endpoint)
    {
        _ = Printer;
        if (_token is null && flags.Get(ConnectionFlags.User).Length > 0)
        {
            await (await ConnectAsync().ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
        }

        EtcdClient client = CreateClient(Connection, [endpoint], isForCluster: false);
        client.Connection.Token = _token ?? client.Connection.Token;
        return client;
    }

    /// <summary>
    /// Creates a client that outlives outages: it logs in only when a call needs that, and a call fails early if no member can be
    /// reached.
    /// </summary>
    public async Task<EtcdClient> CreateLastingClientAsync() =>
        CreateClient(Connection, await TargetsAsync().ConfigureAwait(false), waits: false);

    /// <summary>
    /// Creates a client for a <see cref="LivePrefixClient"/>. That class retries by itself, so calls do not wait for a member. It
    /// also asks for fewer keys if a response is too large, so the size of responses is limited.
    /// </summary>
    public async Task<EtcdClient> ConnectForPagesAsync()
    {
        EtcdClient client = CreateClient(Connection, await TargetsAsync().ConfigureAwait(false), Balancing.Sticky, waits: false,
            options => options with { MaxReceiveBytes = options.MaxReceiveBytes ?? LivePrefixClient.MaxAnswerBytes });
        await AuthenticateAsync(client, Max(flags.Get(ConnectionFlags.DialTimeout), CommandTimeout)).ConfigureAwait(false);
        return client;
    }

    /// <param name="isForCluster">False if the command means the members at these targets, and no others.</param>
    private EtcdClient CreateClient(ConnectionFlags connection, IReadOnlyList<string> targets,
        Balancing balancing = Balancing.RoundRobin, bool waits = true, Func<EtcdClientOptions, EtcdClientOptions>? adjust = null,
        bool isForCluster = true)
    {
        EtcdClientOptions options = connection.ToOptions(targets);
        if (isForCluster)
        {
            options = connection.Following(options, command.Lifetime(flags), Variable);
        }

        TimeSpan? timeout = command.HasTimeout(flags) ? CommandTimeout : null;
        options = options with { Balancing = balancing, CallTimeout = timeout, WaitsForMember = waits };
        var client = new EtcdClient(adjust?.Invoke(options) ?? options);
        Watch(client, targets, (FileTlsOptions?)options.Tls, new ConnectionCheck(connection.Names, options.Proxies));
        return client;
    }

    /// <summary>Whether a member answers at an endpoint in time. A refusal counts as an answer.</summary>
    public async Task<bool> AnswersAsync(string endpoint, TimeSpan limit)
    {
        var anonymous = new ConnectionFlags(flags, Proxies, askPassword: () => "", ConnectionFlags.Own);
        await using EtcdClient client = CreateClient(anonymous, [endpoint], waits: false,
            adjust: options => options with { CallTimeout = limit, User = null, Password = null }, isForCluster: false);
        try
        {
            await WaitForMemberAsync(client, CancellationToken.None).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error)
        {
            return error.Code is not (StatusCode.Unavailable or StatusCode.DeadlineExceeded);
        }
    }

    /// <summary>Connects, makes one call, and returns the response.</summary>
    public async Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, bool isRead = false)
    {
        await using EtcdClient client = await ConnectAsync().ConfigureAwait(false);
        return await client.CallAsync(call, isRead).ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until a member answers. It is called before a stream is opened, because opening one fails at once if no member is
    /// available, whereas a unary call like this one waits. Throws <see cref="EtcdException"/> or
    /// <see cref="OperationCanceledException"/> if no member answers in time.
    /// </summary>
    /// <param name="limit">The maximum time to wait; null for no limit.</param>
    public static Task WaitForMemberAsync(EtcdClient client, CancellationToken cancellation, TimeSpan? limit = null) =>
        client.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options),
            isRead: true, cancellation, limit);

    /// <summary>
    /// Returns the message for an error. If no member has answered, it connects to the endpoints again and appends any causes
    /// that it finds. It adds a line if Go etcd may have denied a reserved role. It also notes for <c>FindMissingVotersAsync</c>
    /// whether the error may come from a lost quorum.
    /// </summary>
    /// <param name="endpoint">The endpoint that was called; null for all endpoints of the command.</param>
    public async Task<string> ExplainAsync(Exception error, string? endpoint = null)
    {
        if (CallErrorClassifier.MayLackQuorum(error))
        {
            _mayLackQuorum = true;
        }

        string text = ErrorText.Of(error);
        if (ReservedRoleAdvice.IsDenial(error) && _connections is [var first, ..])
        {
            EtcdClientOptions options = Connection.ToOptions(endpoint is null ? first.Endpoints : [endpoint]);
            return await ReservedRoleAdvice.FindAsync(options, _token).ConfigureAwait(false) is { } advice
                ? $"{text}\n{advice}" : text;
        }

        if (!CallErrorClassifier.IsUnanswered(error))
        {
            return text;
        }

        var causes = new List<string>();
        foreach ((IReadOnlyList<string> endpoints, FileTlsOptions? tls, ConnectionCheck check) in _connections.ToArray())
        {
            if (endpoint is null || (endpoints.Count == 1 && endpoints[0] == endpoint))
            {
                causes.AddRange((await check.FindCausesAsync(endpoints, tls, _ended.Token)
                    .ConfigureAwait(false)).OfType<string>());
            }
        }

        return causes.Count == 0 ? text : $"{text}: {string.Join("; ", causes.Distinct())}";
    }

    /// <summary>
    /// If an error that was passed to <c>ExplainAsync</c> may come from a lost quorum, asks the members and returns a text on
    /// what is wrong and what to do. Returns null if there was no such error, or if the check finds nothing.
    /// </summary>
    public async Task<string?> FindMissingVotersAsync()
    {
        if (!_mayLackQuorum || _connections.Count == 0)
        {
            return null;
        }

        // The check runs without the user, because a login with a password needs the very quorum that may be missing.
        EtcdClientOptions options = Connection.ToOptions([.. _connections.SelectMany(each => each.Endpoints).Distinct()]);
        options = options with { User = null, Password = null };
        return await new QuorumCheck(options).ExplainAsync().ConfigureAwait(false);
    }

    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
    }

    /// <summary>
    /// Remembers the endpoints and TLS options of a client for <c>ExplainAsync</c>. A command without a time limit could wait
    /// silently forever, so for such a command it checks the endpoints once after --dial-timeout, and prints the causes if none
    /// of them can be reached and the client has not moved.
    /// </summary>
    private void Watch(EtcdClient client, IReadOnlyList<string> endpoints, FileTlsOptions? tls, ConnectionCheck check)
    {
        _connections.Add((endpoints, tls, check));
        if (!command.HasTimeout(flags))
        {
            _ = WarnAsync(client, endpoints, tls, check, _ended.Token);
        }
    }

    private async Task WarnAsync(EtcdClient client, IReadOnlyList<string> endpoints, FileTlsOptions? tls, ConnectionCheck check,
        CancellationToken ended)
    {
        await Task.Delay(Max(flags.Get(ConnectionFlags.DialTimeout), TimeSpan.FromSeconds(1)), ended)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string?[] causes = ended.IsCancellationRequested ? [null]
            : await check.FindCausesAsync(endpoints, tls, ended).ConfigureAwait(false);
        if (causes.All(cause => cause is not null) && client.Connection.Endpoints.MovedTo.Count == 0
            && !ended.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync($"Waiting for a member: {string.Join("; ", causes)}").ConfigureAwait(false);
        }
    }

    /// <summary>Creates a client for the destination cluster of "make-mirror".</summary>
    public async Task<EtcdClient> ConnectToDestinationAsync(string endpoint, CredentialFlags credentials)
    {
        EtcdClient client =
            CreateClient(ReadConnectionFlags(credentials, "Destination Password: "), EndpointList.Parse(endpoint));
        await AuthenticateAsync(client, flags.Get(ConnectionFlags.DialTimeout)).ConfigureAwait(false);
        return client;
    }

    /// <summary>Authenticates before the first call, so that a wrong password has its own exit code.</summary>
    private static async Task AuthenticateAsync(EtcdClient client, TimeSpan limit)
    {
        using var cancellation = new CancellationTokenSource(limit);
        try
        {
            await client.Connection.AuthenticateAsync(limit, cancellation.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            await client.DisposeAsync().ConfigureAwait(false);
            Exception cause = cancellation.IsCancellationRequested ? EtcdErrors.ContextDeadlineExceeded : error;
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(cause), cause);
        }
    }

    /// <summary>Returns the TLS options for some endpoints; null to connect without TLS.</summary>
    public FileTlsOptions? Tls(IReadOnlyList<string> endpoints) => Connection.ReadTls(endpoints);

    private ConnectionFlags ReadConnectionFlags(CredentialFlags names, string prompt)
    {
        Flag<string>[] files = [names.Cert, names.Key, names.CaCert, names.Profile, ConnectionFlags.SecretFile];
        return Array.Find(files, file => flags.IsSet(file) && flags.Get(file).Length == 0) is { } empty
            ? throw CommandException.BadArguments($"empty string is passed to --{empty.Name} option")
            : new ConnectionFlags(flags, Proxies, () => Passwords.Ask(prompt), names);
    }

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
