using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Backup.Stores;
using Quorate.Backup.Undo;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;
using Quorate.Protocol;

namespace Quorate.Etcdutl.Undo;

/// <summary>undo: puts the keys with a prefix back to an earlier state, in the running cluster.</summary>
internal sealed class UndoCommand
{
    private readonly FlagSet _flags;
    private readonly Terminal _terminal;
    private readonly ByteString _prefix;
    private readonly (long? Revision, DateTimeOffset? Time) _moment;
    private readonly long _until;
    private readonly TimeSpan? _newLeaseTtl;
    private readonly UndoOutput _output;
    private readonly UndoCommandLines _commands;

    /// <exception cref="CommandException">The arguments are invalid.</exception>
    public UndoCommand(UtlContext context, Terminal terminal)
    {
        (_flags, _terminal) = (context.Flags, terminal);
        _prefix = PrefixArguments.ReadPrefix(context);
        _moment = PrefixArguments.ReadMoment(_flags, "revision", "time");
        _until = PrefixArguments.ReadRevision(_flags, "until-revision") ?? 0;
        _newLeaseTtl = ReadNewLeaseTtl(_flags.Text("ended-leases"));
        _output = new UndoOutput(terminal, PrefixArguments.IsJson(_flags), _newLeaseTtl);
        _commands = new UndoCommandLines(context);
        if (GetValidationError() is { } problem)
        {
            throw CommandException.BadArguments(problem);
        }
    }

    public static void Flags(FlagSet flags)
    {
        flags.Add("revision", FlagSet.Kind.Unsigned, "0",
                "Revision to revert the keys to: the last revision before the unwanted changes")
            .Add("time", FlagSet.Kind.Text, "",
                "Point in time to revert the keys to, such as -10m (10 minutes ago) or 2026-12-23T10:00Z")
            .Add("until-revision", FlagSet.Kind.Unsigned, "0",
                "Last revision to undo; by default, the current revision. Keys that were changed after this revision are not "
                + "reverted")
            .Add("all-keys", FlagSet.Kind.Boolean, "false", "Revert all keys in the cluster; give no prefix with this flag")
            .Add("ended-leases", FlagSet.Kind.Text, "skip",
                "What to do with keys whose lease has since expired or been revoked: skip (do not restore them), permanent "
                + "(restore them without a lease), or a TTL such as 10m (restore them with a new lease)")
            .Add("dry-run", FlagSet.Kind.Boolean, "false",
                "Change nothing; print the planned writes, and a command that applies them to the keys that have not "
                + "changed since")
            .Add("yes", FlagSet.Kind.Boolean, "false",
                "Perform the planned writes without asking for confirmation; required if there is no terminal", 'y')
            .Add("other-cluster", FlagSet.Kind.Boolean, "false",
                "Accept the backup in --from even if it was taken from another cluster, or from this cluster before the cluster "
                + "was restored");
        PrefixArguments.AddSources(flags);
    }

    public static int Run(UtlContext context)
    {
        using var progress = new ConsoleProgress();
        var terminal = new Terminal(Console.Out, Console.Error, Console.IsInputRedirected ? null : Console.In, progress);
        return new UndoCommand(context, terminal).RunAsync(CancellationToken.None).GetAwaiter().GetResult();
    }

    public async Task<int> RunAsync(CancellationToken cancellation)
    {
        await using EtcdClient client = await PrefixArguments.ConnectAsync(_flags).ConfigureAwait(false);
        var live = new LivePrefix(client, _prefix);
        using var plan = new PlanFile();
        string repeat = await PlanAsync(live, plan, cancellation).ConfigureAwait(false);
        if (plan.Count == 0)
        {
            return ExitCodes.Success;
        }

        UndoCapacity capacity = await UndoCapacity.ReadAsync(client, cancellation).ConfigureAwait(false);
        foreach (UndoStep step in plan.Read())
        {
            capacity.Add(step);
        }

        if (await capacity.FindObstaclesAsync(deletesFirst: !plan.HasKubernetesObjects, cancellation).ConfigureAwait(false)
            is [_, ..] obstacles)
        {
            throw new CommandException(ExitCodes.Error, string.Join('\n',
                ["the plan does not fit, and nothing was written.", .. obstacles, UndoCapacity.CompactionWarning]));
        }

        if (plan.HasKubernetesObjects)
        {
            _output.Say(KubernetesObjects.Warning);
        }

        if (_flags.Boolean("dry-run") || (!_flags.Boolean("yes") && _terminal.Keyboard is null))
        {
            _output.Say($"This command writes the plan, and skips keys that are changed until then:\n{repeat}");
            return _flags.Boolean("dry-run") ? ExitCodes.Success
                : throw new CommandException(ExitCodes.Error, "nothing was written: without a terminal, --yes is required");
        }

        if (!_flags.Boolean("yes") && !Confirm(plan.Count))
        {
            throw new CommandException(ExitCodes.Error, "nothing was written");
        }

        await WriteAsync(live, plan, repeat, cancellation).ConfigureAwait(false);
        return _output.Skipped == 0 ? ExitCodes.Success : throw new CommandException(ExitCodes.Error,
            $"{UndoOutput.Keys(_output.Skipped)} of the plan had to be skipped; a new plan shows what is left");
    }

    private static TimeSpan? ReadNewLeaseTtl(string text) => text switch
    {
        "skip" or "permanent" => null,
        _ when Durations.TryParse(text, out TimeSpan ttl) && ttl.TotalSeconds >= 1 => ttl,
        _ => throw CommandException.BadArguments(
            $"--ended-leases must be skip, permanent or a time of at least 1s, not {GoText.Quote(text)}"),
    };

    private string? GetValidationError() => _moment switch
    {
        // An empty prefix is often a variable that is not set.
        _ when _prefix.IsEmpty != _flags.Boolean("all-keys") => "give either a prefix that is not empty, or --all-keys",
        (null, null) => "give the state to go back to with --revision or --time; `etcdutl changes` helps to find it",
        _ when _moment.Time > TimeProvider.System.GetUtcNow() => $"--time {Moments.Text(_moment.Time.Value)} is in the future",
        _ when _flags.IsSet("other-cluster") && !_flags.IsSet("from") => "--other-cluster needs --from",
        _ when _flags.Boolean("yes") && _flags.Boolean("dry-run") => "give --yes or --dry-run, not both",
        _ => null,
    };

    /// <summary>Shows the steps and keeps those that write. Returns the command that writes the same steps.</summary>
    private async Task<string> PlanAsync(LivePrefix live, PlanFile plan, CancellationToken cancellation)
    {
        using IBackupStore? backup = PrefixArguments.OpenBackup(_flags);
        var choice = new TargetChoice(_flags, _moment, _until, _output);
        UndoTarget? target = null;
        try
        {
            target = await (backup is null ? choice.FromClusterAsync(live, cancellation)
                : choice.FromBackupAsync(backup, live, cancellation)).ConfigureAwait(false);
            long until = _until > 0 ? _until : choice.Head;
            _output.Say($"Plan to put {(_prefix.IsEmpty ? "all keys" : $"the prefix {GoText.Quote(_prefix.Span)}")} back to "
                + $"revision {target.Revision}, by undoing the changes up to revision {until}:");
            var planner = new UndoPlanner(live, target with { WritesWithoutTheirLease = _flags.Text("ended-leases") != "skip" });
            await foreach (UndoStep step in planner.PlanAsync(choice.Head, cancellation).ConfigureAwait(false))
            {
                _output.ShowPlanned(step);
                if (step.Writes)
                {
                    plan.Add(step);
                }
            }

            _output.EndPlan(target.Revision, until);
            return _commands.Repeat(choice.History, target.Revision, until);
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error, backup is null
                ? $"revision {target?.Revision} is compacted, and nothing was written; --from reads it from a backup"
                : $"revision {_until} is compacted, and nothing was written; make a new plan without --until-revision");
        }
        catch (OtherClusterException error)
        {
            throw new CommandException(ExitCodes.Error, "the backup is from another cluster, or from before a restore: "
                + $"{error.Message}. Nothing was written. To use it anyway, add --other-cluster");
        }
        finally
        {
            _output.Flush();
        }
    }

    private bool Confirm(long count)
    {
        _terminal.Error.Write($"Write {UndoOutput.Keys(count)}? Type yes: ");
        return _terminal.Keyboard!.ReadLine()?.Trim().ToUpperInvariant() is "YES" or "Y";
    }

    private async Task WriteAsync(LivePrefix live, PlanFile plan, string repeat, CancellationToken cancellation)
    {
        // Both commands are printed first, because the process may be killed at any time.
        long before = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        _output.Say($"Writing. If this is interrupted, the first command continues, and the second one goes back:\n"
            + $"{repeat}\n{_commands.Reverse(before, 0)}");
        var writer = new UndoWriter(live, _newLeaseTtl, _output.ShowDone);
        bool isFinished = false;
        try
        {
            await writer.WriteAsync(plan.Read(), plan.HasKubernetesObjects, cancellation).ConfigureAwait(false);
            isFinished = true;
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.LimitExceeded or EtcdErrorKind.NoSpace)
        {
            throw new CommandException(ExitCodes.Error, $"{error.Message}\n"
                + $"Raise the limit or the quota, and continue with the first command above. {UndoCapacity.CompactionWarning}");
        }
        finally
        {
            _output.EndWriting(before, writer, isFinished);
        }

        if (_output.Written > 0)
        {
            _output.Say($"To undo this undo, as long as revision {before} is not compacted:\n"
                + _commands.Reverse(before, writer.LastRevision));
        }
    }
}
