using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Backup.Archive;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.Backup.Undo;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;
using Quorate.Tools.Plans;

namespace Quorate.Etcdutl.Commands;

/// <summary>The backup that --from names for "changes" and "undo".</summary>
internal sealed class BackupHistorySource(FlagSet flags, IBackupStore store) : IBackupSource, IDisposable
{
    private static readonly Flag<string> s_from = Flag.Text("from", "",
        "Read past revisions from the backup in this folder or at s3://BUCKET/PREFIX, instead of from the running cluster");
    private static readonly Flag<string> s_lineage = Flag.Text("history", "",
        "Backup series to read from --from, such as history-0001. A backup starts a new series "
        + "whenever the cluster is wiped or restored");
    private static readonly Flag<bool> s_otherCluster = Flag.Boolean("other-cluster",
        "Accept the backup in --from even if it was taken from another cluster, or from this cluster before the cluster "
        + "was restored");

    public static void AddFlags(FlagSet flags) => BackupStoreFlags.Add(flags.Add(s_from, s_lineage));

    public static void AddUndoFlags(FlagSet flags) => AddFlags(flags.Add(s_otherCluster));

    /// <summary>
    /// Opens the backup that --from names; null without that flag. It throws if another flag for backups is given without --from.
    /// </summary>
    public static BackupHistorySource? Open(FlagSet flags)
    {
        if (flags.IsSet(s_from))
        {
            return new BackupHistorySource(flags, BackupStoreFlags.Open(flags, flags.Get(s_from)));
        }

        var own = new FlagSet();
        AddUndoFlags(own);
        return own.All.FirstOrDefault(flags.IsSet) is { } flag
            ? throw CommandException.BadArguments($"--{flag.Name} needs --from")
            : null;
    }

    public void ListChanges(ByteString prefix, RevisionOrTime start, RevisionOrTime end, ChangesOutput output)
    {
        var catalog = BackupCatalog.Load(store);
        long since = start.Time?.ToUnixTimeMilliseconds() ?? 0, until = end.Time?.ToUnixTimeMilliseconds() ?? long.MaxValue;
        foreach (BackupSeries history in flags.IsSet(s_lineage) ? [catalog.Find(flags.Get(s_lineage))]
            : catalog.Restorable)
        {
            // The list begins after the first base snapshot. The backup has no state from before it, so earlier changes could not
            // be undone.
            long first = Math.Max(start.Revision ?? 1, history.Bases[0].Revision + 1);
            output.BeginHistory(history.Name);
            output.Note($"{history.Name} has the changes after revision {history.Bases[0].Revision}, up to {history.End}."
                + (history.MissingEnd is { } missing ? $" Some may be lost: {missing}." : ""));
            foreach ((Event change, long time) in BackupChangeReader.Read(history, first, end.Revision ?? long.MaxValue, since))
            {
                if (since <= time && time <= until && change.Kv.Key.Span.StartsWith(prefix.Span))
                {
                    output.Add(change, DateTimeOffset.FromUnixTimeMilliseconds(time));
                }
            }
        }
    }

    public async Task<(UndoTargetState Target, string[] Flags)> FindTargetAsync(LivePrefixClient live, RequestedUndoTarget choice,
        PlanOutput output, CancellationToken cancellation)
    {
        var catalog = BackupCatalog.Load(store);
        var point = RestorePoint.Find(catalog, new RequestedRestorePoint
        {
            History = flags.IsSet(s_lineage) ? flags.Get(s_lineage) : null,
            Revision = choice.Moment.Revision ?? 0,
            Time = choice.Moment.Time,
        });
        (string name, long until) = (point.History.Name, choice.Until);
        bool isOther = flags.Get(s_otherCluster);
        if (!isOther)
        {
            await BackupOriginCheck.CheckAsync(point.History, live, choice.Head, cancellation).ConfigureAwait(false);
        }

        choice.CheckRevisions(isOther ? 0 : point.Revision);
        output.Say(string.Join('\n', [$"Reading revision {point.Revision} of {name} from the backup.", .. point.Notes]));
        IAsyncEnumerable<KeyValue>? atEnd = until == 0 ? null : live.ReadAsync(until, mayAdvance: false, cancellation);
        if (until > 0 && !isOther && until <= point.History.End
            && !await live.HasAsync(until, cancellation).ConfigureAwait(false))
        {
            atEnd = Read(RestorePoint.Find(catalog, new RequestedRestorePoint { History = name, Revision = until }));
        }

        var target = new UndoTargetState(point.Revision, Read(point)) { AtEnd = atEnd, IsOfOtherCluster = isOther };
        return (target, flags.IsSet(s_lineage) ? [] : [$"--{s_lineage.Name}={name}"]);

        IAsyncEnumerable<KeyValue> Read(RestorePoint state) =>
            BackupKeyReader.Read(state, live.Range.Key, live.Range.End, output.ShowProgress).ToAsyncEnumerable();
    }

    public void Dispose() => store.Dispose();
}
