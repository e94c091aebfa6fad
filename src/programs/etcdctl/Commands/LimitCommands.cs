using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Access;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Tenants;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "limit set", "get", "list" and "delete".</summary>
internal static class LimitCommands
{
    private static readonly Flag<string> s_writesPerSecond = Flag.Text("writes-per-second", "",
        "Maximum number of puts and lease grants that the user may send to each member per second (user limits only)");
    private static readonly Flag<string> s_readBytesPerSecond = Flag.Text("read-bytes-per-second", "",
        "Maximum size of the keys and values that the user may read from each member per second, such as 10MB (user limits "
        + "only). A read of one key under 4 KiB is never refused");
    private static readonly Flag<string> s_watchers = Flag.Text("watchers", "",
        "Maximum number of watches that the user may have open on each member (user limits only)");
    private static readonly Flag<string> s_leases = Flag.Text("leases", "",
        "Maximum number of leases that the user may hold at the same time (user limits only). A member does not count those from "
        + "before its restart");
    private static readonly Flag<string> s_bytes = Flag.Text("bytes", "",
        "Maximum total size of the keys and values under the prefix, such as 500kB, 1.5GB or 64MiB (prefix limits only). Each "
        + "revision counts, with 64 extra bytes, until it is compacted");
    private static readonly Flag<string> s_keys = Flag.Text("keys", "",
        "Maximum number of keys under the prefix (prefix limits only)");

    private const string Subject = "user|prefix <name or prefix>";

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("limit set", $"{Subject} [options]",
            "Sets resource limits for a user or a key prefix; limits whose flags are omitted stay unchanged. Needs a Quorate "
            + "member; Go etcd enforces no limits. User limits apply only with authentication",
            "etcdctl limit set prefix /team-a/ --bytes=100MB --keys=10000", flags => flags
                .Add(s_writesPerSecond, s_readBytesPerSecond, s_watchers, s_leases, s_bytes, s_keys),
            SetAsync),
        new("limit get", Subject,
            "Prints the resource limits of a user or a key prefix, and how much of each limit is in use. Needs a Quorate member",
            "etcdctl limit get user app", _ => { }, GetAsync),
        new("limit list", "",
            "Lists all resource limits that you have permission to see, with the highest use at any member and the refusals "
            + "of all members. Needs a Quorate member",
            "etcdctl limit list -w table", _ => { }, ListAsync),
        new("limit delete", $"{Subject} [limit...]",
            "Deletes resource limits of a user or a key prefix: the limits given as arguments (such as \"watchers\"), or all of "
            + "them if none is given. Needs a Quorate member",
            "etcdctl limit delete user app watchers", _ => { }, DeleteAsync),
    ];

    private static async Task<int> SetAsync(CtlContext context)
    {
        List<Limit> possible = LimitsOfSubject(context, hasMoreArguments: false);
        var request = new LimitRequest();
        foreach (Kind kind in Enum.GetValues<Kind>())
        {
            if (kind != Kind.Unspecified && context.Flags.IsSet(LimitOutput.NameOf(kind)))
            {
                Limit limit = Find(context, possible, LimitOutput.NameOf(kind));
                limit.Max = MaxOf(kind, context.Flags.Text(LimitOutput.NameOf(kind)));
                request.Limits.Add(limit);
            }
        }

        if (request.Limits.Count == 0)
        {
            throw CommandException.BadArguments($"limit set command needs at least one of --{NamesOf(possible, ", --")}");
        }

        LimitResponse response = await ChangeAsync(context, (limits, options) => limits.LimitSetAsync(request, options))
            .ConfigureAwait(false);
        LimitOutput.Print(context.Printer, response);
        if (context.Flags.IsSet(s_bytes))
        {
            await WarnOfSizesAsync(context, response).ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    private static async Task WarnOfSizesAsync(CtlContext context, LimitResponse set)
    {
        LimitResponse all;
        try
        {
            all = await context.CallAsync((calls, options) => new Limits.LimitsClient(calls).LimitListAsync(new(), options),
                isRead: true).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The limit is set, so the command must not fail. Judge that limit alone.
            all = set;
        }

        foreach (string warning in LimitWarnings.Find(set,
            all.Limits.ToDictionary(limit => new LimitName((LimitKind)limit.Kind, limit.Subject), limit => limit.Max)))
        {
            await Console.Error.WriteLineAsync(warning).ConfigureAwait(false);
        }
    }

    private static Task<int> GetAsync(CtlContext context) =>
        ShowAsync(context, LimitsOfSubject(context, hasMoreArguments: false));

    private static Task<int> ListAsync(CtlContext context) => context.Arguments.Count == 0
        ? ShowAsync(context, [])
        : throw CommandException.BadArguments("limit list command takes no arguments");

    private static async Task<int> ShowAsync(CtlContext context, List<Limit> wanted)
    {
        LimitReport report = await CallAsync(context,
            client => LimitReport.ReadAsync(client, new() { Limits = { wanted } }, default)).ConfigureAwait(false);
        LimitOutput.Print(context.Printer, report.Merged);
        foreach (string note in report.Notes)
        {
            await Console.Error.WriteLineAsync(note).ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    private static async Task<int> DeleteAsync(CtlContext context)
    {
        List<Limit> possible = LimitsOfSubject(context, hasMoreArguments: true);
        List<Limit> named = [.. context.Arguments.Skip(2).Distinct().Select(name => Find(context, possible, name))];
        var request = new LimitRequest { Limits = { named.Count > 0 ? named : possible } };
        LimitResponse response = await ChangeAsync(context, (limits, options) => limits.LimitDeleteAsync(request, options))
            .ConfigureAwait(false);
        LimitOutput.PrintDeleted(context.Printer, response);
        return ExitCodes.Success;
    }

    /// <summary>
    /// Returns an entry, without a maximum, for each kind of limit that the user or prefix in the arguments can have.
    /// </summary>
    private static List<Limit> LimitsOfSubject(CtlContext context, bool hasMoreArguments)
    {
        if (context.Arguments is not ["user" or "prefix", { Length: > 0 } name, ..]
            || (context.Arguments.Count > 2 && !hasMoreArguments))
        {
            throw CommandException.BadArguments($"{context.Command.Path} command needs \"user <name>\" or \"prefix <prefix>\"");
        }

        Kind[] kinds = context.Arguments[0] == "user"
            ? [Kind.WritesPerSecond, Kind.ReadBytesPerSecond, Kind.Watchers, Kind.Leases]
            : [Kind.Bytes, Kind.Keys];
        return [.. kinds.Select(kind => new Limit { Kind = kind, Subject = ByteString.CopyFrom(GoText.ToBytes(name)) })];
    }

    private static Limit Find(CtlContext context, List<Limit> possible, string name) =>
        possible.Find(limit => LimitOutput.NameOf(limit.Kind) == name) ?? throw CommandException.BadArguments(
            $"a {context.Arguments[0]} has no limit {GoText.Quote(name)}, only {NamesOf(possible, ", ")}");

    private static string NamesOf(List<Limit> limits, string separator) =>
        string.Join(separator, limits.Select(limit => LimitOutput.NameOf(limit.Kind)));

    private static long MaxOf(Kind kind, string text)
    {
        if (LimitOutput.IsSize(kind))
        {
            return SizeParser.Parse(text) ?? throw CommandException.BadArguments(
                $"--{LimitOutput.NameOf(kind)} needs a size such as 4096, 500kB, 1.5GB or 64MiB, not {GoText.Quote(text)}");
        }

        return long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long max) ? max
            : throw CommandException.BadArguments(
                $"--{LimitOutput.NameOf(kind)} needs a whole number of 0 or more, not {GoText.Quote(text)}");
    }

    private static Task<LimitResponse> ChangeAsync(CtlContext context,
        Func<Limits.LimitsClient, CallOptions, AsyncUnaryCall<LimitResponse>> call) => CallAsync(context,
            client => client.CallAsync((calls, options) => call(new Limits.LimitsClient(calls), options), isRead: false));

    private static async Task<T> CallAsync<T>(CtlContext context, Func<EtcdClient, Task<T>> call)
    {
        try
        {
            await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
            return await call(client).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            throw new CommandException(ExitCodes.Error,
                "this server has no limits: use --endpoints with members that run a current version of Quorate");
        }
    }
}
