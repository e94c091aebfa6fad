using System.Diagnostics;
using System.Globalization;
using System.Net;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "cluster init". Members that were started with --join and without data wait for it. It asks one of them to found a
/// cluster of one, and waits until the others have joined. The member that is asked decides whether founding is safe, so this
/// command may be interrupted, repeated, or run twice at once.
/// </summary>
internal sealed class ClusterInitCommand(CtlContext context) : IAsyncDisposable
{
    private static readonly Flag<long> s_size = Flag.Integer("size", 0,
        "Number of members in the new cluster; 0 means the number of URLs given to \"etcd --join\". Required if "
        + "\"etcd --join\" was given a single DNS name that resolves to the addresses of all members");
    private static readonly Flag<string> s_profileOut = Flag.Text("profile-out", "admin.profile",
        "With --cluster-secret, where to write a profile for root, unless that file exists; empty for nowhere");
    private static readonly Flag<TimeSpan> s_wait = Flag.Duration("wait", "2m",
        "How long to wait for the members to start and the voters to join");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("cluster init", "[options]",
            "Creates a cluster from members that were started with \"etcd --join\" and have no data yet, and waits until its "
            + "voters have joined. Only waits if the cluster already exists",
            "etcdctl --endpoints=http://10.0.0.1:2379 cluster init", flags => flags.Add(s_size, s_profileOut, s_wait),
            InitAsync),
    ];

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_listTimeout = TimeSpan.FromSeconds(2);

    private readonly ClusterInitClient _endpoints = new(context);
    private readonly HashSet<string> _joinUrls = [];
    private EtcdClient? _client;
    private bool _hasSeenCluster;

    /// <summary>The client URLs of the voters in the last member list.</summary>
    private string[] _voterUrls = [];

    /// <summary>
    /// How many voters the new cluster will have, according to the member that has agreed to this command's request to found it.
    /// It is 0 until then, and stays 0 if the cluster exists already.
    /// </summary>
    private int _voters;

    public ValueTask DisposeAsync() => _client?.DisposeAsync() ?? default;

    private static async Task<int> InitAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("cluster init command takes no arguments; name the members in --endpoints");
        }

        if (context.Flags.Get(s_size) is < 0 or > int.MaxValue)
        {
            throw CommandException.BadArguments("--size must be a number of members");
        }

        if (context.Flags.IsSet(s_profileOut) && context.Flags.Get(s_profileOut).Length > 0 && context.Secret is null)
        {
            throw CommandException.BadArguments("--profile-out needs --cluster-secret");
        }

        _ = context.Printer;
        await using var command = new ClusterInitCommand(context);
        long start = Stopwatch.GetTimestamp();
        HashSet<string> shown = [];
        while (await command.StepAsync().ConfigureAwait(false) is { } reason)
        {
            if (Stopwatch.GetElapsedTime(start) >= context.Flags.Get(s_wait))
            {
                if (command._voters == 0 && !command._hasSeenCluster)
                {
                    throw new CommandException(ExitCodes.Error, $"no cluster was initialized: {reason}");
                }

                // The operator needs the profile to see why members are missing. It lists those too, since a later run keeps it.
                await command.WriteProfileAsync([.. command._voterUrls, .. command._joinUrls]).ConfigureAwait(false);
                throw new CommandException(ExitCodes.Error,
                    $"a member has initialized the cluster, and the others are still joining it: {reason}");
            }

            if (shown.Add(reason))
            {
                await Console.Error.WriteLineAsync($"Waiting: {reason}").ConfigureAwait(false);
            }

            // If two of these commands run at once, the members that they ask to found the cluster may both give up. The random
            // pause keeps the commands from colliding again.
            await Task.Delay(s_pause * (1 + Random.Shared.NextDouble())).ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    /// <summary>
    /// Takes the next step towards a cluster. Returns a description of what the command is waiting for; null if it is done.
    /// </summary>
    private async Task<string?> StepAsync()
    {
        ClusterInitClient.Answer[] answers = await _endpoints.AskAllAsync().ConfigureAwait(false);
        _joinUrls.UnionWith(answers.SelectMany(answer => answer.Member?.JoinUrls ?? []));
        string[] obstacles = [.. answers.Select(answer => answer.Obstacle).OfType<string>()];
        if (obstacles.Length == 0)
        {
            return _hasSeenCluster ? throw new CommandException(ExitCodes.Error, "the new cluster has lost its data again")
                : await FoundAsync(answers).ConfigureAwait(false);
        }

        string[] waiting = [.. answers.Select(answer => answer.Member).OfType<WaitingMember>().DistinctBy(member => member.Run)
            .Select(member => $"{member.Name} has not joined{(member.Problem is null ? "" : $": {member.Problem}")}")];
        MemberListResponse? listed;
        try
        {
            listed = answers.Any(answer => answer.MayServe) ? await TryListAsync().ConfigureAwait(false) : null;
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.UserNameEmpty or EtcdErrorKind.PermissionDenied)
        {
            _hasSeenCluster = true;
            if (waiting.Length > 0)
            {
                return string.Join("; ", waiting);
            }

            await Console.Error.WriteLineAsync("A cluster with authentication already exists.").ConfigureAwait(false);
            return null;
        }

        if (listed is null)
        {
            return string.Join("; ", obstacles);
        }

        _hasSeenCluster = true;
        _voterUrls = [.. listed.Members.Where(member => !member.IsLearner).SelectMany(member => member.ClientURLs)];
        string[] voters = [.. listed.Members.Where(member => !member.IsLearner).Select(member => member.Name).Order()];

        // The founder tells the expected number of voters only to the command that asked it to found the cluster. A run that has
        // not asked estimates the number as --size minus the learners that have started, which are those that have a name.
        long expected = _voters > 0 ? _voters
            : context.Flags.Get(s_size) - listed.Members.Count(member => member is { IsLearner: true, Name.Length: > 0 });
        bool isShort = voters.Length < expected;
        if (_voters > 0 ? isShort : (isShort || waiting.Length > 0) && !await HasIdleSpareAsync(voters).ConfigureAwait(false))
        {
            string count = $"{voters.Length} of {expected} voters have joined ({string.Join(", ", voters)})";
            return string.Join("; ", isShort ? waiting.Prepend(count) : waiting);
        }

        Printer printer = context.Printer;
        printer.Print(listed,
            () => printer.Line($"Cluster {listed.Header.ClusterId:x} {(_voters > 0 ? "initialized" : "already exists")}; "
                + $"its voters are {string.Join(", ", voters)}"),
            json => json.Object(() => json.Header("header", listed.Header, context.IsHex)));
        await WriteProfileAsync(_voterUrls).ConfigureAwait(false);
        return null;
    }

    private async Task WriteProfileAsync(string[] members)
    {
        if (context.Secret is { } secret && context.Flags.Get(s_profileOut) is { Length: > 0 } path)
        {
            string[] urls = await new HostNameSubstitution()
                .ApplyAsync(members.Where(ClientEndpoint.IsHttps), [.. context.Endpoints, .. _joinUrls]).ConfigureAwait(false);
            await Console.Error.WriteLineAsync(WriteProfile(secret.Clients, path, [.. urls.Distinct()])).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Writes a profile for root unless the file exists, and returns the message for the operator. If the file cannot be written,
    /// as in a read-only working directory, the command fails only if the user has set --profile-out.
    /// </summary>
    private string WriteProfile(CertificateAuthority issuer, string path, string[] urls)
    {
        const string Advice = "`etcdctl cluster issue root` writes a new profile.";
        if (Path.Exists(path))
        {
            return $"Kept the existing {path}. {Advice}";
        }

        DateTimeOffset now = DateTimeOffset.UtcNow;
        CertificateWithKey root = IssueCredentialsCommand.Issue(issuer, new Identity("root", "root"), now,
            IssueCredentialsCommand.DefaultLifetime);
        try
        {
            PrivateFile.Create(path, ClientProfile.Export(urls.Length > 0 ? urls : context.Endpoints, issuer, root));
            return $"Wrote {path} for the user root; it {CertificateExpiry.Of(root.Certificate).Describe(now)}. "
                + "Use it with --profile or ETCDCTL_PROFILE.";
        }
        catch (CommandException error) when (!context.Flags.IsSet(s_profileOut))
        {
            return $"Warning: {error.Message}. {Advice}";
        }
    }

    private async Task<string> FoundAsync(ClusterInitClient.Answer[] answers)
    {
        // The order depends only on the members' answers, so commands that run at the same time ask the same member.
        ClusterInitClient.Answer founder = answers.OrderBy(answer => answer.Member!.StaysLearner ? 1 : 0)
            .ThenBy(answer => answer.Member!.Name, StringComparer.Ordinal).First();
        (HttpStatusCode status, string text) =
            await _endpoints.FoundAsync(founder, (int)context.Flags.Get(s_size)).ConfigureAwait(false);
        if (status == HttpStatusCode.OK && int.TryParse(text, CultureInfo.InvariantCulture, out _voters))
        {
            return $"{founder.Member!.Name} is initializing the cluster";
        }

        return status == HttpStatusCode.BadRequest ? throw new CommandException(ExitCodes.Error, text) : text;
    }

    /// <summary>Whether a spare finds all the seats of its --voters taken, so that no further host will become a voter.</summary>
    private async Task<bool> HasIdleSpareAsync(string[] voters)
    {
        try
        {
            ClusterVerdict verdict = await _client!.GetVerdictAsync().ConfigureAwait(false);
            return verdict.Placement.Spares.Any(spare => spare.Voters > 0 && spare.Voters <= voters.Length);
        }
        catch (EtcdException)
        {
            return false;
        }
    }

    /// <summary>
    /// Lists the members of the cluster. It throws if the credentials are missing, wrong or insufficient, and returns null after
    /// other failures, such as when no voter answers.
    /// </summary>
    private async Task<MemberListResponse?> TryListAsync()
    {
        try
        {
            _client ??= await context.ConnectAsync(rotates: true).ConfigureAwait(false);
            return await _client.CallAsync((calls, options) =>
                new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(), options), isRead: true,
                timeout: s_listTimeout).ConfigureAwait(false);
        }
        catch (CommandException error)
            when (error.InnerException is not EtcdException { Kind: EtcdErrorKind.AuthenticationFailed })
        {
            return null;
        }
        catch (EtcdException error) when (error.Kind is not (EtcdErrorKind.UserNameEmpty or EtcdErrorKind.PermissionDenied))
        {
            return null;
        }
    }
}
