using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>The command "undo". It puts the keys with a prefix back to an earlier state, in the running cluster.</summary>
internal sealed class UndoCommand(PrefixCommandContext context)
{
    private static readonly Flag<long?> s_revision =
        RevisionOrTime.RevisionFlag("revision", "Revision to revert the keys to: the last revision before the unwanted changes");
    private static readonly Flag<DateTimeOffset?> s_time =
        Flag.Time("time",
            "Point in time to revert the keys to, such as -10m (10 minutes ago) or 2026-12-23T10:00Z. Without a backup, it needs "
            + "a Quorate member that has run since then");
    private static readonly Flag<long?> s_until = RevisionOrTime.RevisionFlag("until-revision",
        "Last revision to undo; by default, the current revision. Keys that were changed after this revision are not reverted");
    private static readonly Flag<bool> s_allKeys =
        Flag.Boolean("all-keys", "Revert all keys in the cluster; give no prefix with this flag");
    private static readonly Flag<LeasePolicy> s_endedLeases = LeasePolicy.Declare("ended-leases",
        "What to do with keys whose lease has since expired or been revoked: skip (do not restore them), permanent "
        + "(restore them without a lease), or a TTL such as 10m (restore them with a new lease)");
    private static readonly Flag<bool> s_overwritesLeased = Flag.Text("leased-keys", "skip",
        "What to do with keys that have a lease now, such as locks that are held, and with released locks: skip them, or "
        + "overwrite (revert them like other keys)")
        .Suggest("skip", "overwrite").Where(text => text is "skip" or "overwrite", "must be skip or overwrite")
        .Select(text => text == "overwrite");

    private readonly ByteString _prefix = context.ReadPrefix();
    private readonly RevisionOrTime _moment = RevisionOrTime.Read(context.Flags, s_revision, s_time);
    private readonly long _until = context.Flags.Get(s_until) ?? 0;
    private readonly LeasePolicy _leases = context.Flags.Get(s_endedLeases);

    public static FlagSet Flags(FlagSet flags) => flags.Add(s_revision, s_time, s_until, s_allKeys, s_endedLeases,
        s_overwritesLeased, PlanApproval.DryRun, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    public static Task<int> RunAsync(PrefixCommandContext context) => new UndoCommand(context).UndoAsync(CancellationToken.None);

    private async Task<int> UndoAsync(CancellationToken cancellation)
    {
        if (GetValidationError() is { } problem)
        {
            throw CommandException.BadArguments(problem);
        }

        using var runner = new PlanRunner(context, PlanKind.Undo, _leases);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, _prefix);
        using StoredPlan plan = await StoredPlan.BeginAsync(runner, live, cancellation).ConfigureAwait(false);
        string repeat = await PlanAsync(live, runner, plan, cancellation).ConfigureAwait(false);
        await plan.ApplyAsync(repeat, check: null, cancellation).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    private string? GetValidationError() => _moment switch
    {
        // An empty prefix often comes from a shell variable that is not set, so undoing all keys needs its own flag.
        _ when _prefix.IsEmpty != context.Flags.Get(s_allKeys) => "give either a prefix that is not empty, or --all-keys",
        (null, null) => $"give the state to go back to with --revision or --time; `{context.Program} changes` helps to find it",
        _ when _moment.Time > TimeProvider.System.GetUtcNow() => $"--time {TimeText.Text(_moment.Time.Value)} is in the future",
        _ => null,
    };

    /// <summary>
    /// Finds the state to go back to, and adds the steps to the plan, which prints them without writing them. Returns a command
    /// line that names the plan's exact revisions, so that it applies the same plan later.
    /// </summary>
    private async Task<string> PlanAsync(LivePrefixClient live, PlanRunner runner, StoredPlan plan,
        CancellationToken cancellation)
    {
        var choice = new RequestedUndoTarget(_moment, _until, await live.ReadHeadAsync(cancellation).ConfigureAwait(false));
        PlanOutput output = runner.Output;
        bool isUnattended = runner.Approval.IsUnattended;
        UndoTargetState? target = null;
        try
        {
            (target, string[] source) = context.Backup is { } backup
                ? await backup.FindTargetAsync(live, choice, output, cancellation).ConfigureAwait(false)
                : (await choice.FromClusterAsync(live, output, isUnattended, cancellation).ConfigureAwait(false), []);
            long until = _until > 0 ? _until : choice.Head.Revision;
            output.Say($"Plan to put {(_prefix.IsEmpty ? "all keys" : $"the prefix {GoText.Quote(_prefix.Span)}")} back to "
                + $"revision {target.Revision}, by undoing the changes up to revision {until}:");
            var planner = new UndoPlanner(live, target with
            {
                WritesWithoutTheirLease = _leases.Writes,
                OverwritesLeasedKeys = context.Flags.Get(s_overwritesLeased),
            });
            await plan.AddAsync(planner.PlanAsync(choice.Head.Revision, cancellation)).ConfigureAwait(false);
            output.EndPlan(json =>
            {
                json.WriteNumber("revision", target.Revision);
                json.WriteNumber("untilRevision", until);
            });
            return new SuggestedCommands(context).Repeat("undo", [s_revision, s_time, s_until],
                [.. source, $"--{s_revision.Name}={target.Revision}", $"--{s_until.Name}={until}"]);
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error, context.Backup is null
                ? $"revision {target?.Revision} is compacted, and nothing was written; etcdutl's --from reads it from a backup"
                : $"revision {_until} is compacted, and nothing was written; make a new plan without --until-revision");
        }
        catch (OtherClusterException error)
        {
            throw new CommandException(ExitCodes.Error, "the backup is from another cluster, or from before a restore: "
                + $"{error.Message}. Nothing was written. To use it anyway, add --other-cluster");
        }
    }
}
