using Quorate.Admin.Undo;
using Quorate.Backup.Archive;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.Backup.Undo;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdutl.Undo;

/// <summary>Finds the state that the flags of an undo name, in the cluster's own history or in a backup.</summary>
/// <param name="moment">Has either a revision or a time.</param>
/// <param name="until">The last revision to undo; 0 for all.</param>
internal sealed class TargetChoice(FlagSet flags, (long? Revision, DateTimeOffset? Time) moment, long until, UndoOutput output)
{
    /// <summary>The name of the history in the backup; null for the cluster's own.</summary>
    public string? History { get; private set; }

    /// <summary>The revision of the cluster when the state was chosen.</summary>
    public long Head { get; private set; }

    /// <exception cref="CommandException">The cluster has no such state.</exception>
    public async Task<UndoTarget> FromClusterAsync(LivePrefix live, CancellationToken cancellation)
    {
        Head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        long revision = moment.Revision ?? await FindRevisionAsync(live, cancellation).ConfigureAwait(false);
        CheckRevisions(revision);
        return UndoTarget.InHistory(live, revision, until, cancellation);
    }

    /// <exception cref="Backup.BackupException">The backup has no such state, or several.</exception>
    /// <exception cref="OtherClusterException">The backup is of another cluster, and the flags do not allow that.</exception>
    public async Task<UndoTarget> FromBackupAsync(IBackupStore store, LivePrefix live, CancellationToken cancellation)
    {
        var catalog = BackupCatalog.Load(store);
        var point = RestorePoint.Find(catalog, new RestoreRequest
        {
            History = flags.IsSet("history") ? flags.Text("history") : null,
            Revision = moment.Revision ?? 0,
            Time = moment.Time,
        });
        ResponseHeader head = await live.ReadHeadAsync(cancellation).ConfigureAwait(false);
        (History, Head) = (point.History.Name, head.Revision);
        bool isOther = flags.Boolean("other-cluster");
        if (!isOther)
        {
            await BackupOrigin.CheckAsync(point.History, live, head, cancellation).ConfigureAwait(false);
        }

        CheckRevisions(isOther ? 0 : point.Revision);
        output.Say(string.Join('\n', [$"Reading revision {point.Revision} of {History} from the backup.", .. point.Notes]));
        IAsyncEnumerable<KeyValue>? atEnd = until == 0 ? null : live.ReadAsync(until, mayAdvance: false, cancellation);
        if (until > 0 && !isOther && until <= point.History.End
            && !await live.HasAsync(until, cancellation).ConfigureAwait(false))
        {
            atEnd = Read(RestorePoint.Find(catalog, new RestoreRequest { History = History, Revision = until }), live);
        }

        return new UndoTarget(point.Revision, Read(point, live)) { AtEnd = atEnd, IsOfOtherCluster = isOther };
    }

    private IAsyncEnumerable<KeyValue> Read(RestorePoint point, LivePrefix live) =>
        BackupKeys.Read(point, live.Range.Key, live.Range.End, output.ShowProgress).ToAsyncEnumerable();

    private void CheckRevisions(long revision)
    {
        if (Math.Max(revision, until) > Head)
        {
            throw CommandException.BadArguments($"the cluster has no revision {Math.Max(revision, until)}: it is at {Head}");
        }

        if (until > 0 && until < revision)
        {
            throw CommandException.BadArguments($"--until-revision {until} is before revision {revision}, the one to go back to");
        }
    }

    private async Task<long> FindRevisionAsync(LivePrefix live, CancellationToken cancellation)
    {
        DateTimeOffset time = moment.Time!.Value;
        RevisionTimes times = await RevisionTimes.ReadAsync(live.Client, cancellation).ConfigureAwait(false);
        long revision = Math.Min(times.Before(time), Head), around = Math.Min(times.Around(time), Head);
        output.Say($"{Moments.Text(time)} is revision {revision}." + (around == revision ? ""
            : $" Those up to {around} were made within seconds of that time, and count as later."));
        int voters = (await live.Client.ListMembersAsync(cancellation).ConfigureAwait(false)).Count(member => !member.IsLearner);
        if (times.MembersAt(time) < Majority.Of(voters))
        {
            string doubt = $"Only {times.MembersAt(time)} of {voters} members reported the revision at that time. It is too "
                + "early if they were behind or cut off then. Name all members in --endpoints, or check it "
                + "with `etcdutl changes`.";
            output.Say(flags.Boolean("yes")
                ? throw new CommandException(ExitCodes.Error, $"{doubt} With --yes, give all members or --revision.")
                : doubt);
        }

        return revision;
    }
}
