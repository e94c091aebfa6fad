using System.Text;
using Grpc.Core;
using Quorate.CommandLine;
using Quorate.Etcdctl.Commands;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl;

/// <summary>
/// The program etcdctl. It finds the command, parses its flags, runs it, and converts errors into messages and exit codes.
/// </summary>
internal static class CtlProgram
{
    public const string Version = "3.7.1";

    private static readonly IReadOnlyList<CommandSection> s_sections =
    [
        new("Key-value commands", ("compaction", "Compacts the event history in etcd"),
            ("del", "Removes the specified key or range of keys [key, range_end)"), ("get", "Gets the key or a range of keys"),
            ("lease", "Lease related commands"), ("put", "Puts the given key into the store"),
            ("txn", "Txn processes all the requests in one transaction"), ("watch", "Watches events stream on keys or prefixes")),
        new("Cluster maintenance commands", ("alarm", "Alarm related commands"),
            ("defrag", "Defragments the storage of the etcd members with given endpoints"),
            ("downgrade", "Downgrade related commands"),
            ("endpoint", "Endpoint related commands"), ("member", "Membership related commands"),
            ("move-leader", "Transfers leadership to another etcd cluster member"),
            ("snapshot", "Manages etcd node snapshots")),
        new("Concurrency commands", ("elect", "Observes and participates in leader election"), ("lock", "Acquires a named lock")),
        new("Authentication commands", ("auth", "Enable or disable authentication"), ("role", "Role related commands"),
            ("user", "User related commands")),
        new("Utility commands", ("check", "Commands for checking properties of the etcd cluster"),
            ("completion", "Generates a completion script for a shell"), ("help", "Help about any command"),
            ("make-mirror", "Makes a mirror at the destination etcd cluster"), ("options", "Prints the global options"),
            ("version", "Prints the version of etcdctl")),
    ];

    /// <summary>All commands with their help texts.</summary>
    public static CommandTable<CtlCommand> Table { get; } = new("etcdctl", "A simple command line client for etcd3.", s_sections,
    [
        .. KeyCommands.All, .. TxnCommand.All, .. WatchCommand.All, .. LeaseCommands.All, .. MemberCommands.All,
        .. EndpointCommands.All, .. MaintenanceCommands.All, .. SnapshotCommand.All, .. AuthCommands.All, .. LockCommands.All,
        .. MirrorCommand.All, .. CheckCommands.All,
        new("completion", "bash|zsh|fish|powershell", "Generates a completion script for a shell",
            "source <(etcdctl completion bash)", _ => { }, context => Print(CompletionScript.For(Table!, context.Arguments))),
        new("help", "[command]", "Help about any command", "etcdctl help member add", HelpText.Flags, context =>
            Print(HelpText.For(Table!, context.Flags, context.Arguments))),
        new("options", "", "Prints the global options", "etcdctl options", _ => { }, _ =>
            Print("The following options can be passed to any command:\n\n"
                + HelpText.Lines(GlobalFlags().All.Where(flag => flag.Name != "help")))),
        new("version", "", "Prints the version of etcdctl", "etcdctl version", _ => { }, _ =>
            Print($"etcdctl version: {Version}\nAPI version: 3.7\n")),
    ], GlobalFlags, new Dictionary<string, string>
    {
        ["snapshot status"] = "etcdutl snapshot status",
        ["snapshot restore"] = "etcdutl snapshot restore",
        ["migrate"] = "etcdutl migrate",
        ["backup"] = "etcdctl snapshot save",
        ["cluster-health"] = "etcdctl endpoint health",
        ["set"] = "etcdctl put",
        ["rm"] = "etcdctl del",
        ["ls"] = "etcdctl get --prefix --keys-only",
    });

    public static async Task<int> RunAsync(string[] arguments, IReadOnlyDictionary<string, string> environment)
    {
        try
        {
            return await DispatchAsync(arguments, environment).ConfigureAwait(false);
        }
        catch (CommandException error)
        {
            await Console.Error.WriteLineAsync($"Error: {error.Message}").ConfigureAwait(false);
            return error.ExitCode;
        }
        catch (Exception error)
        {
            // Print one line for any other error. With --debug, print the stack trace as well.
            await Console.Error.WriteLineAsync($"Error: {(arguments.Contains("--debug") ? error.ToString() : TextOf(error))}")
                .ConfigureAwait(false);
            return ExitCodes.Error;
        }
    }

    /// <summary>Formats the error of a call like etcd's tools (spec 07 §4.2).</summary>
    public static string TextOf(Exception error)
    {
        (StatusCode code, string text) = error switch
        {
            EtcdException etcd => (etcd.Code, etcd.Message),
            RpcException rpc => (rpc.StatusCode, rpc.Status.Detail),
            OperationCanceledException => (StatusCode.Cancelled, ""),
            _ => (StatusCode.OK, error.Message),
        };
        return code switch
        {
            StatusCode.OK => text,
            StatusCode.DeadlineExceeded => "context deadline exceeded",
            StatusCode.Cancelled => "context canceled",
            StatusCode.Unavailable when !text.StartsWith("etcdserver:", StringComparison.Ordinal) => "context deadline exceeded",
            _ when text.StartsWith("etcdserver: ", StringComparison.Ordinal) => text,
            _ => $"rpc error: code = {NameOf(code)} desc = {text}",
        };
    }

    public static string NameOf(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();

    public static FlagSet GlobalFlags() => new FlagSet()
        .Add("endpoints", FlagSet.Kind.Endpoints, "127.0.0.1:2379", "gRPC endpoints")
        .Add("debug", FlagSet.Kind.Boolean, "false", "enable client-side debug logging")
        .Add("write-out", FlagSet.Kind.Text, "simple", "set the output format (fields, json, protobuf, simple, table)", 'w')
        .Add("hex", FlagSet.Kind.Boolean, "false", "print byte strings as hex encoded strings")
        .Add("dial-timeout", FlagSet.Kind.Duration, "2s", "dial timeout for client connections")
        .Add("command-timeout", FlagSet.Kind.Duration, "5s", "timeout for short running command (excluding dial timeout)")
        .Add("keepalive-time", FlagSet.Kind.Duration, "2s", "keepalive time for client connections")
        .Add("keepalive-timeout", FlagSet.Kind.Duration, "6s", "keepalive timeout for client connections")
        .Add("max-request-bytes", FlagSet.Kind.Integer, "0", "client-side request send limit in bytes")
        .Add("max-recv-bytes", FlagSet.Kind.Integer, "0", "client-side response receive limit in bytes")
        .Add("insecure-transport", FlagSet.Kind.Boolean, "true", "disable transport security for client connections")
        .Add("insecure-discovery", FlagSet.Kind.Boolean, "true", "accept insecure SRV records describing cluster endpoints")
        .Add("insecure-skip-tls-verify", FlagSet.Kind.Boolean, "false", "skip server certificate verification")
        .Add("cert", FlagSet.Kind.Text, "", "identify secure client using this TLS certificate file")
        .Add("key", FlagSet.Kind.Text, "", "identify secure client using this TLS key file")
        .Add("cacert", FlagSet.Kind.Text, "", "verify certificates of TLS-enabled secure servers using this CA bundle")
        .Add("auth-jwt-token", FlagSet.Kind.Text, "", "JWT token used for authentication")
        .Add("user", FlagSet.Kind.Text, "", "username[:password] for authentication (prompt if password is not supplied)")
        .Add("password", FlagSet.Kind.Text, "",
            "password for authentication (if this option is used, --user option shouldn't include password)")
        .Add("discovery-srv", FlagSet.Kind.Text, "", "domain name to query for SRV records describing cluster endpoints", 'd')
        .Add("discovery-srv-name", FlagSet.Kind.Text, "", "service name to query when using DNS discovery")
        .Add("help", FlagSet.Kind.Boolean, "false", "help for the command", 'h');

    private static async Task<int> DispatchAsync(string[] arguments, IReadOnlyDictionary<string, string> environment)
    {
        (CtlCommand? command, IReadOnlyList<string> group, IReadOnlyList<string> rest) = Table.Find(arguments);
        FlagSet flags = command is null ? GlobalFlags() : Table.FlagsOf(command);
        IReadOnlyList<string> positional;
        int dashes;
        try
        {
            positional = flags.Parse(rest, out dashes);
        }
        catch (CommandException error)
        {
            await Console.Error.WriteLineAsync($"Error: {error.Message}\n{HelpText.Of(Table, command, group)}")
                .ConfigureAwait(false);
            return error.ExitCode;
        }

        if (command is null || flags.Boolean("help"))
        {
            return await Print(HelpText.Of(Table, command, group)).ConfigureAwait(false);
        }

        if (command.Path is not ("version" or "options" or "completion" or "help")
            && !ReadEnvironment(flags, environment, command))
        {
            return ExitCodes.Error;
        }

        if (flags.Boolean("debug"))
        {
            PrintFlags(flags, command, environment);
        }

        using var context = new CtlContext(command, flags, positional, dashes, environment);
        try
        {
            return await command.Run(context).ConfigureAwait(false);
        }
        catch (Exception error) when (error is CommandException or EtcdException or RpcException or OperationCanceledException)
        {
            string text = await context.ExplainAsync(TextOf(error)).ConfigureAwait(false);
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

    private static bool ReadEnvironment(FlagSet flags, IReadOnlyDictionary<string, string> environment, CtlCommand command)
    {
        Dictionary<string, FlagSet.Flag> byVariable = GlobalFlags().All.Where(flag => flag.Name != "help")
            .Concat(flags.All.Where(flag => flag.Name == "cluster" && command.Words[0] == "endpoint"))
            .ToDictionary(flag => Variable(flag.Name));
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
                Warn("warn", "unrecognized environment variable", $"{variable}={value}");
            }
            else if (flags.IsSet(flag.Name))
            {
                Warn("fatal", "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment variable or disable flag))", variable);
                return false;
            }
            else if (value.Length > 0 && flags.Accepts(flag.Name, value))
            {
                flags.Set(flag.Name, value);
            }
        }

        return true;
    }

    /// <summary>Prints all flags in the form of environment variables (spec 07 §3.3).</summary>
    private static void PrintFlags(FlagSet flags, CtlCommand command, IReadOnlyDictionary<string, string> environment)
    {
        IEnumerable<string> lines = GlobalFlags().All.Where(flag => flag.Name != "help")
            .Select(flag => (flag.Name, Value: flag.Kind == FlagSet.Kind.Endpoints ? $"[{flags.Text(flag.Name)}]"
                : flags.Text(flag.Name)))
            .Concat(command.Path == "watch"
                ? ((string[])["watch-key", "watch-range-end"])
                    .Select(name => (Name: name, Value: environment.GetValueOrDefault(Variable(name), "")))
                : [])
            .OrderBy(flag => flag.Name, StringComparer.Ordinal)
            .Select(flag => $"{Variable(flag.Name)}={flag.Value}");
        foreach (string line in lines)
        {
            Console.Error.WriteLine(line);
        }
    }

    private static string Variable(string flag) => "ETCDCTL_" + flag.ToUpperInvariant().Replace('-', '_');

    private static void Warn(string level, string message, string variable) => Console.Error.WriteLine(
        $"{{\"level\":\"{level}\",\"ts\":\"{DateTime.UtcNow:yyyy-MM-ddTHH:mm:ss.ffffff}Z\",\"caller\":\"etcdctl\",\"msg\":\"{message}\",\"environment-variable\":\"{variable.Replace("\"", "\\\"", StringComparison.Ordinal)}\"}}");
}
