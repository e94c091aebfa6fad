using Quorate.Backup.Offline;
using Quorate.Backup.Restore;
using Quorate.Diagnostics.Logging;
using Quorate.Etcdutl.Commands;
using Quorate.Mvcc.Backing;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Tests;

/// <summary>
/// Tests a snapshot at revision 50 whose last row has revision 2. Older releases of etcd leave such a database when they compact
/// at the revision of a deletion.
/// </summary>
public sealed class CompactedDeletionTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("quorate-utl-").FullName;

    public CompactedDeletionTests()
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, $"{_path}/db");
        backend.PutRow(2, 0, isTombstone: false, []);
        backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(50, 0, false));
        backend.Commit();
    }

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public void The_report_on_a_directory_has_the_revision_of_the_compaction() => Assert.Equal(50, Restore(bump: 0));

    [Fact]
    public void A_bump_that_would_not_raise_the_revision_is_refused() =>
        Assert.Contains("add 48 to --bump-revision", Assert.Throws<BackupException>(() => Restore(bump: 48)).Message);

    [Fact]
    public void A_bump_counts_from_the_last_row_as_in_etcd() => Assert.Equal(51, Restore(bump: 49));

    /// <summary>The compaction is far ahead of the clock's count, so only the margin goes on top of it.</summary>
    [Fact]
    public void The_printed_bump_makes_up_for_the_removed_rows()
    {
        const long Compacted = 1L << 50;
        using (Backend backend = Backend.Open(LocalFileSystem.Instance, $"{_path}/db"))
        {
            backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(Compacted, 0, false));
            backend.Commit();
        }

        // A file from the future counts as one second old, which adds 100,000 revisions to the margin.
        File.SetLastWriteTimeUtc($"{_path}/db", DateTime.UtcNow.AddDays(1));
        Assert.Equal(Compacted + 2_000_100_000, Restore(SnapshotBumpCommand.BumpFor($"{_path}/db", TimeSpan.Zero)));
    }

    [Fact]
    public void Without_a_bump_the_revision_and_the_term_exceed_the_stored_ones_even_ahead_of_the_clock()
    {
        const long Compacted = 1L << 50;
        const ulong Term = 1UL << 51;
        using (Backend backend = Backend.Open(LocalFileSystem.Instance, $"{_path}/db"))
        {
            backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(Compacted, 0, false));
            backend.SetConsistentIndex(1, Term);
            backend.Commit();
        }

        Assert.InRange(Restore(bump: null), Compacted + 2_000_000_000, 2 * Compacted);
        Assert.InRange(DataDirectoryReader.Read($"{_path}/data", "", TimeSpan.Zero).Term, Term + 1_000_000_000, 2 * Term);
    }

    private long Restore(long? bump)
    {
        using (var target = RestoreDirectories.Claim($"{_path}/data", null))
        {
            SnapshotRestore.Run($"{_path}/db", target, new NewCluster(1, [new(1, ["http://a:2380"], "a", [], false)]), bump,
                skipsCheck: true, EtcdLog.Default);
        }

        return DataDirectoryReader.Read($"{_path}/data", "", TimeSpan.Zero).Revision;
    }
}
