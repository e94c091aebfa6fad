using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Backup.Archive;
using Quorate.Backup.Stores;
using Quorate.Backup.Undo;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdutl.Undo;

/// <summary>changes: lists the changes of the keys with a prefix, so that the operator finds the revision of a mistake.</summary>
internal sealed class ChangesCommand(UtlContext context, Terminal terminal)
{
    private const int MaxCompactions = 10;

    private readonly ByteString _prefix = PrefixArguments.ReadPrefix(context);
    private readonly (long? Revision, DateTimeOffset? Time) _since =
        PrefixArguments.ReadMoment(context.Flags, "since-revision", "since");
    private readonly (long? Revision, DateTimeOffset? Time) _until =
        PrefixArguments.ReadMoment(context.Flags, "until-revision", "until");
    private readonly ChangesOutput _output = new(terminal, PrefixArguments.IsJson(context.Flags), context.Flags.Boolean("all"));

    public static void Flags(FlagSet flags)
    {
        flags.Add("since", FlagSet.Kind.Text, "",
                "Show only changes made since this time, such as -10m (10 minutes ago) or 2026-12-23T10:00Z")
            .Add("since-revision", FlagSet.Kind.Unsigned, "0", "First revision to show; by default, the oldest one")
            .Add("until", FlagSet.Kind.Text, "", "Show only changes made up to this time")
            .Add("until-revision", FlagSet.Kind.Unsigned, "0", "Last revision to show; by default, the latest one")
            .Add("all", FlagSet.Kind.Boolean, "false",
                $"Show all keys that changed in each revision, not only the first {ChangesOutput.KeysOfRevision}");
        PrefixArguments.AddSources(flags);
    }

    public static int Run(UtlContext context) => new ChangesCommand(context, new Terminal(Console.Out, Console.Error, null))
        .RunAsync(CancellationToken.None).GetAwaiter().GetResult();

    public async Task<int> RunAsync(CancellationToken cancellation)
    {
        if (_since.Revision > _until.Revision || _since.Time > _until.Time)
        {
            throw CommandException.BadArguments("the first change to show must not be later than the last one");
        }

        try
        {
            using IBackupStore? backup = PrefixArguments.OpenBackup(context.Flags);
            if (backup is null)
            {
                await ReadClusterAsync(cancellation).ConfigureAwait(false);
            }
            else
            {
                ReadBackup(BackupCatalog.Load(backup));
            }

            _output.EndRevision();
        }
        finally
        {
            await terminal.Output.FlushAsync(cancellation).ConfigureAwait(false);
        }

        if (_output.Revision == 0)
        {
            _output.Note($"No key with the prefix {GoText.Quote(_prefix.Span)} was changed in these revisions.");
        }

        return ExitCodes.Success;
    }

    private void ReadBackup(BackupCatalog catalog)
    {
        long since = _since.Time?.ToUnixTimeMilliseconds() ?? 0, until = _until.Time?.ToUnixTimeMilliseconds() ?? long.MaxValue;
        foreach (BackupSeries history in context.Flags.IsSet("history") ? [catalog.Find(context.Flags.Text("history"))]
            : catalog.Restorable)
        {
            // The changes up to the first base cannot be undone.
            long first = Math.Max(_since.Revision ?? 1, history.Bases[0].Revision + 1);
            _output.BeginHistory(history.Name);
            _output.Note($"{history.Name} has the changes after revision {history.Bases[0].Revision}, up to {history.End}."
                + (history.MissingEnd is { } missing ? $" Some may be lost: {missing}." : ""));
            foreach ((Event change, long time) in BackupChanges.Read(history, first, _until.Revision ?? long.MaxValue, since))
            {
                if (since <= time && time <= until && change.Kv.Key.Span.StartsWith(_prefix.Span))
                {
                    _output.Add(change, DateTimeOffset.FromUnixTimeMilliseconds(time));
                }
            }
        }
    }

    private async Task ReadClusterAsync(CancellationToken cancellation)
    {
        await using EtcdClient client = await PrefixArguments.ConnectAsync(context.Flags).ConfigureAwait(false);
        var live = new LivePrefix(client, _prefix);
        long head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        RevisionTimes times = await RevisionTimes.ReadAsync(client, cancellation).ConfigureAwait(false);
        long last = Math.Min(head, _until.Time is { } end ? times.Around(end) : _until.Revision ?? head);
        long first = _since.Revision ?? 1;
        if (_since.Time is { } start && times.BeginAfter(start))
        {
            _output.Note($"The members have no timestamps as far back as {Moments.Text(start)}, so all changes are listed.");
        }
        else if (_since.Time is { } known)
        {
            first = times.Before(known) + 1;
        }

        for (int compactions = 0; ; compactions++)
        {
            try
            {
                await foreach (Event change in LiveChanges.ReadAsync(live, first, last, cancellation).ConfigureAwait(false))
                {
                    _output.Add(change, times.TimeOf(change.Kv.ModRevision));
                }

                return;
            }
            catch (EtcdCompactedException error) when (_output.Revision == 0 && compactions < MaxCompactions)
            {
                first = error.CompactRevision + 1;
                _output.Note($"The changes up to revision {error.CompactRevision} are compacted. --from reads a backup.");
            }
            catch (EtcdException error) when (_output.Revision > 0)
            {
                throw new CommandException(ExitCodes.Error,
                    $"the list is incomplete: {error.Message}; continue with --since-revision {_output.Revision}");
            }
        }
    }
}
