using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Plans;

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
        s_overwritesLeased, WayBack.Reverse, WayBack.Start, PlanApproval.DryRun, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    public static Task<int> RunAsync(PrefixCommandContext context) => new UndoCommand(context).UndoAsync(CancellationToken.None);

    private async Task<int> UndoAsync(CancellationToken cancellation)
    {
        if (GetValidationError() is { } problem)
        {
            throw CommandException.BadArguments(problem);
        }

        long? start = WayBack.StartOf(context.Flags);
        using var runner = new PlanRunner(context, PlanKind.Undo, _leases);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, _prefix);
        var choice = new RequestedUndoTarget(_moment, _until, await live.ReadHeadAsync(cancellation).ConfigureAwait(false));
        try
        {
            await (start is { } revision ? GoBackAsync(live, choice, runner, revision, cancellation)
                : ApplyAsync(live, choice, runner, cancellation)).ConfigureAwait(false);
        }
        catch (OtherClusterException error)
        {
            throw new CommandException(ExitCodes.Error, "the backup is from another cluster, or from before a restore: "
                + $"{error.Message}. Nothing was written. To use it anyway, add --other-cluster");
        }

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

    /// <summary>Finds the state to go back to, and the further flags that name it exactly.</summary>
    private async Task<(UndoTargetState Target, string[] Flags)> FindTargetAsync(LivePrefixClient live,
        RequestedUndoTarget choice, PlanRunner runner, CancellationToken cancellation)
    {
        bool isUnattended = runner.Approval.IsUnattended;
        (UndoTargetState target, string[] flags) = context.Backup is { } backup
            ? await backup.FindTargetAsync(live, choice, runner.Output, cancellation).ConfigureAwait(false)
            : (await choice.FromClusterAsync(live, runner.Output, isUnattended, cancellation).ConfigureAwait(false), []);
        return (target with
        {
            WritesWithoutTheirLease = _leases.Writes,
            OverwritesLeasedKeys = context.Flags.Get(s_overwritesLeased),
        }, flags);
    }

    private async Task ApplyAsync(LivePrefixClient live, RequestedUndoTarget choice, PlanRunner runner,
        CancellationToken cancellation)
    {
        using StoredPlan plan = await StoredPlan.BeginAsync(runner, live, cancellation).ConfigureAwait(false);
        (UndoTargetState target, string[] source) = await FindTargetAsync(live, choice, runner, cancellation)
            .ConfigureAwait(false);
        long until = _until > 0 ? _until : choice.Head.Revision;
        runner.Output.Say($"Plan to put {(_prefix.IsEmpty ? "all keys" : $"the prefix {GoText.Quote(_prefix.Span)}")} back to "
            + $"revision {target.Revision}, by undoing the changes up to revision {until}:");
        try
        {
            await plan.AddAsync(new UndoPlanner(live, target).PlanAsync(choice.Head.Revision, cancellation))
                .ConfigureAwait(false);
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error, context.Backup is null
                ? $"revision {target.Revision} is compacted, and nothing was written; etcdutl's --from reads it from a backup"
                : $"revision {_until} is compacted, and nothing was written; make a new plan without --until-revision");
        }

        runner.Output.EndPlan(json =>
        {
            json.WriteNumber("revision", target.Revision);
            json.WriteNumber("untilRevision", until);
        });
        var commands = new PlanCommands(context, "undo", [s_revision, s_time, s_until],
            [.. source, $"--{s_revision.Name}={target.Revision}", $"--{s_until.Name}={until}"])
        {
            OldestRevision = context.Backup is null ? target.Revision : null,
        };
        await plan.ApplyAsync(commands, check: null, cancellation).ConfigureAwait(false);
    }

    private async Task GoBackAsync(LivePrefixClient live, RequestedUndoTarget choice, PlanRunner runner, long start,
        CancellationToken cancellation)
    {
        if (start > choice.Head.Revision || start < _until || (start < _moment.Revision && context.Backup is null))
        {
            throw CommandException.BadArguments($"this undo cannot have begun at revision {start}");
        }

        (UndoTargetState target, _) = await FindTargetAsync(live, choice, runner, cancellation).ConfigureAwait(false);
        IAsyncEnumerable<KeyValue> before = live.ReadAsync(start, mayAdvance: false, cancellation);
        if (context.Backup is not null && !target.IsOfOtherCluster
            && !await live.HasAsync(start, cancellation).ConfigureAwait(false))
        {
            RequestedUndoTarget atStart = choice with { Moment = new(start, null), Until = 0 };
            before = (await FindTargetAsync(live, atStart, runner, cancellation).ConfigureAwait(false)).Target.Pairs;
        }

        await WayBack.RunAsync(context, live, PlanKind.Undo, _leases, start,
            new UndoPlanner(live, target).PlanAsync(before, cancellation)).ConfigureAwait(false);
    }
}
