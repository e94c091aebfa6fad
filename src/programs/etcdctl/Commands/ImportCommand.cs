using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Undo;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Terminal;
using Quorate.Tools.Undo;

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
    private static readonly Flag<long?> s_planRevision = RevisionOrTime.RevisionFlag("plan-revision",
        "Revision at which an earlier plan was made. Keys that were changed after it are skipped");

    private static readonly Flag<string> s_planDigest = Flag.Text("plan-digest", "",
        "Digest of the file and the cluster of an earlier plan. If either is another one now, nothing is written");

    public static FlagSet Flags(FlagSet flags) => flags.Add(s_prefix, s_destPrefix, s_noDestPrefix, s_delete, s_allKeys,
        s_leasedKeys, s_planRevision, s_planDigest, PlanRunner.DryRun, PlanRunner.Yes, CommonFlags.SimpleOrJson);

    public static async Task<int> RunAsync(PrefixCommandContext context)
    {
        FlagSet flags = context.Flags;
        ImportOptions options = ReadOptions(flags);
        using var runner = new PlanRunner(context, PlanKind.Import, flags.Get(s_leasedKeys));
        using ImportFile file = Read(context.Arguments is [{ Length: > 0 } path] ? path
            : throw CommandException.BadArguments("import takes one file, or - for standard input"));
        var planner = new ImportPlanner(file, options);
        foreach (string note in file.Notes(showsValues: !context.IsJson))
        {
            runner.Output.Say(note);
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, planner.Scope);
        string digest = $"{planner.Digest ^ (await live.ReadHeadAsync(default).ConfigureAwait(false)).ClusterId:x16}";
        if (flags.Get(s_planDigest) is { Length: > 0 } planned && planned != digest)
        {
            throw new CommandException(ExitCodes.Error, "the plan was made for another cluster, or the file has changed since. "
                + "Nothing was written; make a new plan without --plan-digest and --plan-revision");
        }

        long revision = await PlanAsync(live, planner, runner, flags.Get(s_planRevision)).ConfigureAwait(false);
        string repeat = new SuggestedCommands(context).Repeat("import", [s_planRevision, s_planDigest],
            [$"--{s_planRevision.Name}={revision}", $"--{s_planDigest.Name}={digest}"]);
        int code = await runner.ApplyAsync(live, repeat, default).ConfigureAwait(false);
        long changed = runner.Output.Planned(UndoAction.SkipChanged);
        return changed == 0 || flags.Get(PlanRunner.DryRun) ? code : throw new CommandException(ExitCodes.Error,
            $"{PlanOutput.Keys(changed)} changed after revision {revision}, and had to be skipped");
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
            flags.Get(s_delete), flags.Get(s_allKeys), flags.Get(s_leasedKeys).Writes);

    private static ImportFile Read(string path)
    {
        string name = path == "-" ? "standard input" : path;
        if (path != "-" && Directory.Exists(path))
        {
            throw CommandException.BadArguments($"{path} is a directory");
        }

        try
        {
            using FileStream? stream = path == "-" ? null : File.OpenRead(path);
            return ImportParser.Parse(stream ?? Input.Source);
        }
        catch (InvalidDataException error)
        {
            throw new CommandException(ExitCodes.InvalidInput, $"{name}, {error.Message}. Nothing was written");
        }
    }

    /// <summary>
    /// Compares the file with the cluster, prints the resulting plan, and leaves its steps in the runner without writing them.
    /// Returns the value for --plan-revision with which the same plan can be applied later: the revision that the user has given,
    /// or else the cluster's current one.
    /// </summary>
    private static async Task<long> PlanAsync(LivePrefixClient live, ImportPlanner planner, PlanRunner runner, long? earlier)
    {
        long head = (await live.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        if (earlier > head)
        {
            throw CommandException.BadArguments($"the cluster has no revision {earlier}: it is at {head}");
        }

        runner.Output.Say($"Plan to import {PlanOutput.Keys(planner.Count)}"
            + $"{(live.Prefix.IsEmpty ? "" : $" under {GoText.Quote(live.Prefix.Span)}")}, at revision {earlier ?? head}:");
        try
        {
            await runner.PlanAsync(planner.PlanAsync(live, head, earlier, default)).ConfigureAwait(false);
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error,
                $"revision {earlier} is compacted, and nothing was written; make a new plan without --plan-revision");
        }

        runner.Output.EndPlan(("planRevision", earlier ?? head));
        return earlier ?? head;
    }
}
