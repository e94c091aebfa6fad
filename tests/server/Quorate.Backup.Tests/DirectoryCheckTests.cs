using Quorate.Backup.Offline;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Tests;

/// <summary>Tests what "etcdutl check" reports for a data directory that has lost its .snap file.</summary>
public sealed class DirectoryCheckTests : IDisposable
{
    private const string SnapshotFile = "0000000000000001-0000000000000002.snap";

    private readonly string _path = Directory.CreateTempSubdirectory("quorate-utl-").FullName;

    public DirectoryCheckTests()
    {
        Directory.CreateDirectory($"{_path}/member/snap");
        OpenDatabase().Dispose();
        RestoredMember.Write(LocalFileSystem.Instance, $"{_path}/member/snap", $"{_path}/member/wal", 1,
            [new(1, ["http://a:2380"], "a", [], false), new(2, ["http://b:2380"], "b", [], false)], 0, (_, _) => { });
        File.Delete($"{_path}/member/snap/{SnapshotFile}");
    }

    public void Dispose() => Directory.Delete(_path, recursive: true);

    /// <summary>The WAL and the database list the same members in this test.</summary>
    [Fact]
    public void Etcdutl_check_reports_a_missing_snap_file_as_a_problem_for_etcd_3_6_but_not_for_3_7()
    {
        DirectoryReport report = DataDirectoryReader.Read(_path, "", TimeSpan.Zero);

        Assert.Equal([1UL, 2UL], report.Voters);
        Assert.Empty(TargetVersionCheck.FindObstacles(report, new Version(3, 6), new Version(3, 7)));
        Assert.Contains(SnapshotFile,
            Assert.Single(TargetVersionCheck.FindObstacles(report, new Version(3, 6), new Version(3, 6))));
    }

    [Fact]
    public void Etcdutl_check_fails_on_a_missing_snap_file_if_the_WAL_and_the_database_list_different_members()
    {
        using (Backend backend = OpenDatabase())
        {
            backend.Delete(Buckets.Members, [.. "2"u8]);
            backend.Commit();
        }

        BackupException error = Assert.Throws<BackupException>(() => DataDirectoryReader.Read(_path, "", TimeSpan.Zero));

        Assert.Contains(SnapshotFile, error.Message);
        Assert.Contains("Quorate does not start there", error.Message);
    }

    private Backend OpenDatabase() => Backend.Open(LocalFileSystem.Instance, $"{_path}/member/snap/db");
}
