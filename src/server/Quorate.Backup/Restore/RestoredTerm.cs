using Quorate.Backup.Archive;
using Quorate.Raft.Messages;
using Quorate.Replication.Start.Recovery;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Backup.Restore;

/// <summary>Chooses and writes the Raft term in which a restored cluster starts; see <see cref="RaisedTerm"/>.</summary>
internal static class RestoredTerm
{
    /// <summary>
    /// Returns the term for a restore from a snapshot file. It depends only on that file and on <c>bump</c>, the value of
    /// --bump-revision, so that all hosts compute the same term.
    /// </summary>
    /// <param name="stored">
    /// The term in the snapshot. etcd 3.4 stores none, so the snapshot's revision is used instead if that is higher. It can stand
    /// in for the term, because an earlier restore that raised the term has raised the revision too.
    /// </param>
    public static ulong OfSnapshot(ulong stored, long revision, long bump)
    {
        // A revision that was raised before follows the clock. The term must stay with it, or a later restore could lower it.
        ulong least = revision > RaisedTerm.Margin ? RaisedTerm.RecentElections : RaisedTerm.Margin;
        return Math.Max(stored, (ulong)revision) + Math.Max((ulong)bump, least);
    }

    public static ulong OfBackup(BackupCatalog catalog, long revision, DateTimeOffset now) =>
        RaisedTerm.Above(catalog.Histories.Max(LastRecorded), revision, now);

    /// <summary>
    /// Sets the current term of a restored member, as if elections had failed until then. Its entries keep term 1, by which
    /// members recognize a log that has never had a leader.
    /// </summary>
    /// <param name="term">0 to leave the log as it is.</param>
    public static void Write(string walDirectory, ulong term)
    {
        if (term == 0)
        {
            return;
        }

        (WriteAheadLog log, WalContents contents) = WriteAheadLog.Open(LocalFileSystem.Instance, walDirectory, default);
        using (log)
        {
            log.Append(new HardState(term, 0, contents.HardState.Commit), []);
            log.Sync();
        }
    }

    /// <summary>Returns the last term that an intact segment of a series records; 0 if there is none.</summary>
    private static ulong LastRecorded(BackupSeries series) => series.Segments.Reverse()
        .Select(segment => series.TryRead(segment.Name, record => record is { Position: not null } or { Followed: not null }))
        .Select(record => record?.Position?.Term ?? record?.Followed.Term).FirstOrDefault(term => term is not null) ?? 0;
}
