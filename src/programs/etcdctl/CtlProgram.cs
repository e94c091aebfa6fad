using System.Text;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Processes;
using Quorate.Diagnostics.Text;
using Quorate.Etcdctl.Commands;
using Quorate.Etcdctl.Output;
using Quorate.Tools;

namespace Quorate.Etcdctl;

/// <summary>
/// The program etcdctl. It finds the command, parses its flags, runs it, and converts errors into messages and exit codes.
/// </summary>
internal static class CtlProgram
{
    private static readonly IReadOnlyList<CommandSection> s_sections =
    [
        new("Key-value commands",
            ("changes", "Lists past changes to the keys under a prefix, to find the revision of an accidental write or delete"),
            ("compaction", "Discards the revision history before a revision"),
            ("copy", "Copies a key, or the keys under a prefix"),
            ("del", "Deletes a key or the range of keys [key, range_end)"),
            ("export", "Writes the keys under a prefix to a file"),
            ("get", "Gets a key or the range of keys [key, range_end)"),
            ("import", "Writes the keys of an exported file to the cluster"),
            ("lease", "Grants, renews, inspects and revokes leases"),
            ("ls", "Lists the keys and folders directly in a folder"),
            ("put", "Sets the value of a key"),
            ("rename", "Renames a key, or the keys under a prefix"),
            ("txn", "Runs a transaction that is read from standard input"),
            ("undo", "Reverts the keys under a prefix to an earlier state"),
            ("watch", "Prints the changes of a key or a range of keys as they happen")),
        new("Cluster maintenance commands",
            ("alarm", "Lists and clears alarms"),
            ("calls", "Shows who deleted or changed a key, administrative changes, refused calls and slow calls"),
            ("cluster", "Initializes a cluster, manages its secret, and issues credentials"),
            ("defrag", "Defragments the database of the member at each endpoint"),
            ("downgrade", "Prepares or cancels a downgrade of the cluster to an older version"),
            ("du", "Shows what fills the database: the largest prefixes and keys"),
            ("endpoint", "Checks the health, status or data hash of each endpoint"),
            ("member", "Shows the status of members, and lists, adds, updates, promotes, replaces and removes them"),
            ("move-leader", "Transfers the leadership to another member"),
            ("snapshot", "Saves a snapshot of a member's database, and inspects and restores snapshot files"),
            ("top", "Shows who loads the cluster: calls, bytes, time and watchers by caller, prefix or member")),
        new("Concurrency commands",
            ("elect", "Campaigns in a leader election, or observes the election"),
            ("lock", "Acquires a named lock")),
        new("Authentication commands",
            ("auth", "Enables or disables authentication; exports and imports users, roles and limits"),
            ("limit", "Manages resource limits for users and key prefixes"),
            ("role", "Manages roles and their permissions"),
            ("user", "Manages users and their roles")),
        new("Utility commands",
            ("check", "Measures the performance or memory use of a cluster under a test load"),
            ("completion", "Generates a completion script for a shell"),
            ("console", "Serves the web console on this computer, with the credentials of etcdctl"),
            ("help", "Prints the help for a command"),
            ("make-mirror", "Copies keys to another cluster, and then keeps the copies up to date"),
            ("options", "Prints the global options"),
            ("version", "Prints the version of etcdctl")),
    ];

    /// <summary>All commands with their help texts.</summary>
    public static CommandTable<CtlCommand> Table { get; } = new("etcdctl",
        "The command-line client for etcd.\n"
        + "Most commands that use a cluster need a leader. Learners of Go etcd refuse most of them.\n"
        + "With authentication, most administrative commands need the root role.",
        s_sections,
    [
        .. KeyCommands.All, .. TxnCommand.All, .. WatchCommand.All, .. LeaseCommands.All, .. MemberCommands.All,
        .. EndpointCommands.All, .. MaintenanceCommands.All, .. SnapshotCommand.All, .. AuthCommands.All, .. LockCommands.All,
        .. ClusterInitCommand.All, .. LimitCommands.All, .. MirrorCommand.All, .. CheckCommands.All, .. EtcdutlForwarder.All,
        .. ClusterSecretCommands.All, IssueCredentialsCommand.Command, ConsoleCommand.Command, TopCommand.Command,
            CallsCommand.Command,
        DuCommand.Command, ListCommand.Command, .. PrefixCommands.All,
        new("completion", "bash|zsh|fish|powershell", "Generates a completion script for a shell",
            "source <(etcdctl completion bash)", _ => { }, context => Print(CompletionScript.For(Table!, context.Arguments))),
        new("help", "[command]", "Prints the help for a command", "etcdctl help member add", HelpText.Flags,
            context => Print(HelpText.For(Table!, context.Flags, context.Arguments))),
        new("options", "", "Prints the global options", "etcdctl options", _ => { }, _ =>
            Print("The following options can be passed to any command:\n\n"
                + HelpText.Lines(CtlFlags.Define().All.Where(flag => flag != CommonFlags.Help)))),
        new("version", "", "Prints the version of etcdctl", "etcdctl version", _ => { }, _ =>
            Print(ToolVersion.Text("etcdctl"))),
    ], CtlFlags.Define, new Dictionary<string, string>
    {
        ["migrate"] = "etcdutl migrate",
        ["backup"] = "etcdutl backup` or `etcdctl snapshot save",
        ["recover"] = "etcdutl recover",
        ["hashkv"] = "etcdutl hashkv` or `etcdctl endpoint hashkv",
        ["cluster-health"] = "etcdctl endpoint health",
        ["set"] = "etcdctl put",
        ["rm"] = "etcdctl del",
    })
    {
        MostUsedFlags =
        [
            ConnectionFlags.EndpointUrls, ConnectionFlags.ProfileFile, ConnectionFlags.CaCert, ConnectionFlags.Cert,
            ConnectionFlags.Key, ConnectionFlags.User, CommonFlags.Format,
        ],
    };

    public static async Task<int> RunAsync(string[] arguments, IReadOnlyDictionary<string, string> environment)
    {
        try
        {
            return await DispatchAsync(arguments, environment).ConfigureAwait(false);
        }
        catch (CommandException error)
        {
            await Console.Error.WriteLineAsync($"Error: {PastedText.Explain(arguments, error.Message)}").ConfigureAwait(false);
            return error.ExitCode;
        }
        catch (Exception error)
        {
            // Print one line for any other error. With --debug, print the stack trace as well.
            string text = arguments.Contains("--debug") ? error.ToString() : ErrorText.Of(error);
            await Console.Error.WriteLineAsync($"Error: {PastedText.Explain(arguments, text)}").ConfigureAwait(false);
            return ExitCodes.Error;
        }
    }

    private static async Task<int> DispatchAsync(string[] arguments, IReadOnlyDictionary<string, string> environment)
    {
        (CtlCommand? command, IReadOnlyList<string> group, IReadOnlyList<string> rest) = Table.Find(arguments);
        FlagSet flags = command is null ? Table.FlagsOfGroup(group) : Table.FlagsOf(command);
        IReadOnlyList<string> positional;
        int dashes;
        try
        {
            positional = flags.Parse(rest, out dashes);
        }
        catch (CommandException error)
        {
            string text = PastedText.Explain(arguments, error.Message);
            await Console.Error.WriteLineAsync($"Error: {text}\n{HelpText.Of(Table, command, group)}").ConfigureAwait(false);
            return error.ExitCode;
        }

        if (command is null || flags.Get(CommonFlags.Help))
        {
            return await Print(HelpText.Of(Table, command, group)).ConfigureAwait(false);
        }

        if (command.Path is not ("version" or "options" or "completion" or "help") && !EtcdutlForwarder.Includes(command, flags)
            && !ReadEnvironment(flags, environment, command))
        {
            return ExitCodes.Error;
        }

        if (flags.Get(CtlFlags.Debug))
        {
            PrintFlags(flags, command, environment);
        }

        flags.Validate();
        using var context = new CtlContext(command, flags, positional, dashes, environment);

        // Loading the system's CAs is slow. If the flags name the cluster's own CAs, those of the system are needed only to
        // verify the destination of "make-mirror" or a web proxy that uses TLS.
        if (ConnectionFlags.HasOwnAuthorities(flags) && !MirrorCommand.All.Contains(command) && !context.Proxies.UsesTls)
        {
            SystemCaLoadSkipper.Skip();
        }

        try
        {
            int code = await command.Run(context).ConfigureAwait(false);
            return context.HasSkippedMember ? ExitCodes.Error : code;
        }
        catch (Exception error) when (error is CommandException or EtcdException or RpcException or OperationCanceledException)
        {
            string text = await context.ExplainAsync(error).ConfigureAwait(false);
            string? advice = (error as EtcdException)?.Advice ?? await context.FindMissingVotersAsync().ConfigureAwait(false);
            throw new CommandException((error as CommandException)?.ExitCode ?? ExitCodes.Error,
                advice is null ? text : $"{text}\n{advice}");
        }
    }

    private static Task<int> Print(string text)
    {
        Printer.Output.Write(Encoding.UTF8.GetBytes(text));
        Printer.Output.Flush();
        return Task.FromResult(ExitCodes.Success);
    }

    /// <summary>
    /// Sets flags from the ETCDCTL_ variables. Returns false if a flag has another value on the command line, because Go's
    /// etcdctl fails then. A flag that only Quorate has overrides its variable instead. The "cluster" commands work on the secret
    /// itself, so they read its variable even beside --profile.
    /// </summary>
    private static bool ReadEnvironment(FlagSet flags, IReadOnlyDictionary<string, string> environment, CtlCommand command)
    {
        Dictionary<string, FlagSet.Flag> byVariable = CtlFlags.Define().All.Where(flag => flag != CommonFlags.Help)
            .Concat(flags.All.Where(flag => flag == EndpointCommands.AllMembers && command.Words[0] == "endpoint"))
            .ToDictionary(flag => ConnectionFlags.Variable(flag.Name));
        foreach ((string variable, string value) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            // ETCDCTL_API selected the API in older versions of etcdctl. Scripts still set it, so ignore the value 3.
            if (!variable.StartsWith("ETCDCTL_", StringComparison.Ordinal) || (variable == "ETCDCTL_API" && value is "3" or "")
                || (command.Path == "watch" && variable is "ETCDCTL_WATCH_KEY" or "ETCDCTL_WATCH_RANGE_END"))
            {
                continue;
            }

            if (!byVariable.TryGetValue(variable, out FlagSet.Flag? flag))
            {
                // The value is left out, because the name may be a misspelling of ETCDCTL_PASSWORD.
                Warn("warn", "unrecognized environment variable", variable);
            }
            else if (flags.IsSet(flag) && !ConnectionFlags.OnlyInQuorate.Contains(flag) && flags.Text(flag.Name) != value)
            {
                Warn("fatal", "conflicting environment variable is shadowed by corresponding command-line flag "
                    + "(either unset environment variable or disable flag))", variable);
                return false;
            }
            else if (!flags.IsSet(flag) && value.Length > 0 && flags.Accepts(flag.Name, value)
                && (command.Words[0] == "cluster" || !ConnectionFlags.YieldsToProfile(flags, flag)))
            {
                flags.Set(flag.Name, value);
            }
        }

        return true;
    }

    /// <summary>
    /// For --debug, prints the values of the global flags that Go's etcdctl also has, in the form of environment variables (spec
    /// 07 §3.3).
    /// </summary>
    private static void PrintFlags(FlagSet flags, CtlCommand command, IReadOnlyDictionary<string, string> environment)
    {
        IEnumerable<string> lines = CtlFlags.Define().All
            .Except([CommonFlags.Help, .. ConnectionFlags.OnlyInQuorate])
            .Select(flag => (flag.Name, Value: WithoutSecrets(flag, flags.Text(flag.Name))))
            .Concat(command.Path == "watch"
                ? ((string[])["watch-key", "watch-range-end"])
                    .Select(name => (Name: name, Value: environment.GetValueOrDefault(ConnectionFlags.Variable(name), "")))
                : [])
            .OrderBy(flag => flag.Name, StringComparer.Ordinal)
            .Select(flag => $"{ConnectionFlags.Variable(flag.Name)}={flag.Value}");
        foreach (string line in lines)
        {
            Console.Error.WriteLine(line);
        }
    }

    private static string WithoutSecrets(FlagSet.Flag flag, string value) => value switch
    {
        _ when flag.Kind == FlagSet.Kind.Endpoints => $"[{EffectiveOptions.Describe(value.Split(','))}]",
        not "" when flag == ConnectionFlags.Password || flag == ConnectionFlags.AuthJwtToken => "***",
        _ when flag == ConnectionFlags.User && value.Split(':', 2) is [var name, _] => $"{name}:***",
        _ => value,
    };

    private static void Warn(string level, string message, string variable) => Console.Error.WriteLine(
        $"{{\"level\":\"{level}\",\"ts\":\"{DateTime.UtcNow:yyyy-MM-ddTHH:mm:ss.ffffff}Z\",\"caller\":\"etcdctl\","
        + $"\"msg\":\"{message}\",\"environment-variable\":\"{variable.Replace("\"", "\\\"", StringComparison.Ordinal)}\"}}");
}
