using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Terminal;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The command "import": writes the keys of an exported file to the cluster, after showing a plan of the changes.
/// </summary>
internal static class ImportCommand
{
    private static readonly Flag<ByteString?> s_prefix =
        PrefixFlag("prefix", "Import only the keys with this prefix; by default, the prefix that was exported");
    private static readonly Flag<ByteString?> s_destPrefix =
        PrefixFlag("dest-prefix", "Prefix that replaces the exported prefix, or --prefix, in each key");
    private static readonly Flag<bool> s_noDestPrefix =
        Flag.Boolean("no-dest-prefix", "Strip the exported prefix, or --prefix, from each key");
    private static readonly Flag<bool> s_delete =
        Flag.Boolean("delete", "Also delete the keys under the destination prefix that are not in the file");
    private static readonly Flag<bool> s_allKeys =
        Flag.Boolean("all-keys", "Allow --delete without a prefix, which affects all keys in the cluster");
    private static readonly Flag<LeasePolicy> s_leasedKeys = LeasePolicy.Declare("leased-keys",
        "What to do with keys that have a lease in the file: skip, permanent (write them without a lease), or a TTL such as 10m "
        + "(write them with a new lease). With skip, keys that have a lease in the cluster are neither changed nor deleted");

    public static FlagSet Flags(FlagSet flags) => flags.Add(s_prefix, s_destPrefix, s_noDestPrefix, s_delete, s_allKeys,
        s_leasedKeys, PlanApproval.Revision, PlanApproval.Digest, WayBack.Reverse, WayBack.Start, PlanApproval.DryRun,
        PlanApproval.ExitCode, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    public static async Task<int> RunAsync(PrefixCommandContext context)
    {
        FlagSet flags = context.Flags;
        ImportOptions options = ReadOptions(flags);
        bool reportsDifference = PlanApproval.ReportsDifference(flags);
        long? start = WayBack.StartOf(flags);
        using var runner = new PlanRunner(context, PlanKind.Import, flags.Get(s_leasedKeys));
        using ImportFile file = Read(context.Arguments is [{ Length: > 0 } path] ? path
            : throw CommandException.BadArguments("import takes one file, or - for standard input"),
            stream => ImportParser.Parse(stream));
        var planner = new ImportPlanner(file, options);
        foreach (string note in file.Notes(showsValues: !context.IsJson))
        {
            runner.Output.Say(note);
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, planner.Scope);
        long head = (await live.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        bool isOtherRequest = flags.Get(PlanApproval.Digest) is { } given && given.Request != planner.RequestIn(live.ClusterId);
        long writes;
        if (start is { } before)
        {
            if (isOtherRequest)
            {
                throw new CommandException(ExitCodes.Error,
                    $"{ImportPlanner.OtherRequest}. Nothing was written; going back needs the file that was imported");
            }

            writes = await WayBack.RunAsync(context, live, PlanKind.Import, options.Leases, before,
                planner.PlanAsync(live, before, flags.Get(PlanApproval.Revision), default, isOfPast: true)).ConfigureAwait(false);
        }
        else
        {
            if (isOtherRequest)
            {
                throw Outdated(ImportPlanner.OtherRequest);
            }

            await ApplyAsync(context, live, planner, runner, head).ConfigureAwait(false);
            writes = runner.Output.Writes;
        }

        return reportsDifference && writes > 0 ? ExitCodes.Differs : ExitCodes.Success;
    }

    private static async Task ApplyAsync(PrefixCommandContext context, LivePrefixClient live, ImportPlanner planner,
        PlanRunner runner, long head)
    {
        using StoredPlan plan = await StoredPlan.BeginAsync(runner, live, default).ConfigureAwait(false);
        long revision = await PlanAsync(live, planner, plan, runner.Output, context.Flags, head).ConfigureAwait(false);
        PlanDigest digest = planner.Digest;
        var commands = new PlanCommands(context, "import", [PlanApproval.Revision, PlanApproval.Digest, PlanApproval.ExitCode],
            PlanApproval.Identify(revision, digest));
        await plan.ApplyAsync(commands, () => planner.CheckAsync(live, revision, digest, default), default).ConfigureAwait(false);
    }

    /// <summary>
    /// Declares a flag for a key prefix. An empty value is refused, because it often comes from a shell variable that is not set.
    /// </summary>
    private static Flag<ByteString?> PrefixFlag(string name, string help) => Flag.Text(name, "", help)
        .Where(text => text.Length > 0, "must not be empty")
        .Select(text => text.Length == 0 ? null : ByteString.CopyFrom(GoText.ToBytes(text)));

    private static ImportOptions ReadOptions(FlagSet flags) => flags.Get(s_noDestPrefix) && flags.IsSet(s_destPrefix)
        ? throw CommandException.BadArguments("give --dest-prefix or --no-dest-prefix, not both")
        : new ImportOptions(flags.Get(s_prefix), flags.Get(s_noDestPrefix) ? ByteString.Empty : flags.Get(s_destPrefix),
            flags.Get(s_delete), flags.Get(s_allKeys), flags.Get(s_leasedKeys));

    /// <summary>Returns the error for a mistake in a file.</summary>
    public static CommandException Refusal(string path, InvalidDataException mistake) =>
        new(ExitCodes.InvalidInput, $"{(path == "-" ? "standard input" : path)}, {mistake.Message}. Nothing was written");

    /// <summary>Parses a file, or standard input if the path is "-".</summary>
    public static T Read<T>(string path, Func<Stream, T> parse)
    {
        if (path != "-" && Directory.Exists(path))
        {
            throw CommandException.BadArguments($"{path} is a directory");
        }

        try
        {
            using FileStream? stream = path == "-" ? null : File.OpenRead(path);
            return parse(stream ?? Input.Source);
        }
        catch (InvalidDataException error)
        {
            throw Refusal(path, error);
        }
    }

    /// <summary>
    /// Compares the file with the cluster, and adds the steps to the plan, which prints them without writing them. Returns the
    /// revision of the plan.
    /// </summary>
    /// <exception cref="CommandException">The flags name an earlier plan, which no longer holds.</exception>
    private static async Task<long> PlanAsync(LivePrefixClient live, ImportPlanner planner, StoredPlan plan, PlanOutput output,
        FlagSet flags, long head)
    {
        long? earlier = flags.Get(PlanApproval.Revision);
        long revision = earlier ?? head;
        PlanDigest? reviewed = flags.Get(PlanApproval.Digest);
        if (revision > head)
        {
            throw CommandException.BadArguments($"the cluster has no revision {earlier}: it is at {head}");
        }

        if (earlier is not null && reviewed?.Keys is null)
        {
            reviewed = await FindDigestAsync(live, planner, revision).ConfigureAwait(false);
        }

        output.Say($"Plan to import {ValueText.Keys(planner.Count)}"
            + $"{(live.Prefix.IsEmpty ? "" : $" under {GoText.Quote(live.Prefix.Span)}")}, at revision {revision}:");
        await plan.AddAsync(planner.PlanAsync(live, head, earlier, default)).ConfigureAwait(false);
        output.EndPlan(revision, planner.Digest);
        return output.Planned(PlanAction.SkipChanged) switch
        {
            > 0 and var changed => throw Outdated($"{ValueText.Keys(changed)} changed after revision {revision}"),
            _ when earlier is not null && reviewed != planner.Digest =>
                throw Outdated($"a key of the file was deleted after revision {revision}, or has got or lost a lease"),
            _ => revision,
        };
    }

    /// <summary>Returns the digest of an earlier plan, by making that plan again.</summary>
    private static async Task<PlanDigest> FindDigestAsync(LivePrefixClient live, ImportPlanner planner, long revision)
    {
        await planner.PlanAsync(live, revision, revision, default).LongCountAsync().ConfigureAwait(false);
        return await live.HasAsync(revision, default).ConfigureAwait(false) ? planner.Digest
            : throw Outdated($"revision {revision} is compacted, and no --plan-digest tells which keys it had");
    }

    private static CommandException Outdated(string reason) =>
        new(ExitCodes.Error, $"{reason}. Nothing was written; make a new plan without --plan-digest and --plan-revision");
}
