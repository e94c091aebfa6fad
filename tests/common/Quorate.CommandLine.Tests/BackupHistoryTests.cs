using Google.Protobuf;
using Quorate.Backup;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Capture;
using Quorate.Backup.Restore;
using Quorate.Etcdutl.Commands;
using Quorate.Protocol.KeyValues;
using Record = Quorate.Backup.Archive.Records.Record;

namespace Quorate.CommandLine.Tests;

/// <summary>Writing, reading and deleting the files of a backup, including after an interrupted write.</summary>
public sealed class BackupHistoryTests : IDisposable
{
    private const ulong Cluster = 0xabc;

    private static readonly DateTimeOffset s_start = new(2026, 12, 23, 10, 0, 0, TimeSpan.Zero);

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-utl-").FullName;

    private string Path => $"{_folder}/backup/history-0001";

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void A_partly_received_revision_is_not_saved()
    {
        Begin();
        using (SegmentWriter writer = Open())
        {
            // Revision 3 is spread over three watch fragments. The connection is lost before revision 4 is complete.
            writer.Add([Put(2, "a"), Put(3, "a")], isWhole: false, s_start, null);
            writer.Add([Put(3, "b")], isWhole: false, s_start, null);
            writer.Add([Put(3, "c"), Put(4, "a")], isWhole: false, s_start, null);
            writer.Add([Put(4, "b")], isWhole: false, s_start, null);
            Assert.Equal((3, false), (writer.Revision, writer.IsWhole));
            writer.DropPartialRevision();
            writer.Save();
        }

        Assert.Equal(["2 a", "3 a", "3 b", "3 c"], Changes());
        using (SegmentWriter writer = Open())
        {
            writer.Add([Put(4, "a"), Put(4, "b")], isWhole: true, s_start, null);
            writer.Save();
        }

        Assert.Equal(["2 a", "3 a", "3 b", "3 c", "4 a", "4 b"], Changes());
    }

    [Fact]
    public void Small_backup_segments_are_merged_and_unsaved_changes_are_discarded()
    {
        Begin();
        using (SegmentWriter writer = Open())
        {
            for (int revision = 2; revision < 6; revision++)
            {
                writer.Add([Put(revision, "a")], isWhole: true, s_start, null);
                writer.Save();
            }

            writer.Add([Put(6, "a")], isWhole: true, s_start, null);
        }

        Assert.Equal([new BackupHistory.Segment(1, 5)], Load().Segments);
        Assert.Single(Directory.GetFiles(Path));

        // Simulate a crash after the merged segment was renamed into place, but before the old one was deleted.
        File.Copy($"{Path}/{Load().Segments[0].Name}", $"{Path}/{new BackupHistory.Segment(1, 4).Name}");
        Assert.Equal([new BackupHistory.Segment(1, 5)], Load().Segments);
        Assert.Single(Load().Superseded);
    }

    [Fact]
    public void The_segment_writer_rejects_a_gap_in_the_revisions()
    {
        Begin();
        using SegmentWriter writer = Open();
        writer.Add([Put(2, "a")], isWhole: true, s_start, null);
        Assert.Throws<HistoryLostException>(() => writer.Add([Put(4, "a")], isWhole: true, s_start, null));
    }

    [Fact]
    public void A_restore_point_is_found_by_time_although_the_clock_was_set_back()
    {
        Begin();
        using (SegmentWriter writer = Open())
        {
            writer.Add([Put(2, "a")], isWhole: true, s_start.AddMinutes(10), null);
            writer.Add([Put(3, "a")], isWhole: true, s_start.AddMinutes(20), null);

            // The clock was an hour fast, and is now set back.
            writer.Add([Put(4, "a")], isWhole: true, s_start.AddMinutes(-35), null);
            writer.Add([Put(5, "a")], isWhole: true, s_start.AddMinutes(15), s_start.AddMinutes(-30));
            writer.Add([Put(6, "a")], isWhole: true, s_start.AddMinutes(30), null);
            writer.Save();
        }

        File.WriteAllText(Load().PathOfBase(1), "");
        Assert.Equal(4, At(-34).Revision);
        Assert.Contains("The backup was interrupted from 2026-12-23T09:30:00Z to 2026-12-23T10:15:00Z", At(0).Note,
            StringComparison.Ordinal);
        Assert.Equal((5, null), (At(20).Revision, At(20).Note));
        BackupException late = Assert.Throws<BackupException>(() => At(31));
        Assert.Contains("followed until 2026-12-23T10:30:00Z, revision 6", late.Message, StringComparison.Ordinal);

        RestorePoint At(int minutes) => RestorePoint.Find([Load()], s_start.AddMinutes(minutes));
    }

    [Fact]
    public void Retention_deletes_only_files_that_the_retention_period_does_not_need()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        File.WriteAllText($"{Directory.CreateDirectory($"{_folder}/backup").FullName}/{BackupFolder.Marker}", BackupFolder.MarkerText);
        Begin(now.AddDays(-9));
        foreach (int day in (int[])[2, 3, 4, 5])
        {
            // Setting the clock back starts a new segment. Otherwise these small segments would be merged.
            using SegmentWriter writer = Open();
            writer.Add([Put(day, "a")], isWhole: true, now.AddDays(-9).AddSeconds(-5 * day), null);
            writer.Save();
        }

        foreach ((int revision, int days) in ((int, int)[])[(1, 9), (2, 8), (3, 6), (5, 1)])
        {
            File.WriteAllText(Load().PathOfBase(revision), "");
            using var info = new RecordWriter(Load().PathOfInfo(revision));
            info.Write(new Record { Time = now.AddDays(-days).ToUnixTimeMilliseconds(), Base = new BaseSnapshot { Revision = revision } });
            info.Complete();
        }

        Retention.Apply(TimeSpan.FromDays(7), $"{_folder}/backup", new ConsoleRunReport());
        Assert.Equal([2, 3, 5], Load().Bases);
        Assert.Equal(["3 a", "4 a", "5 a"], Changes());

        // The newest base snapshot is kept even if it is older than the retention period.
        Retention.Apply(TimeSpan.FromMilliseconds(1), $"{_folder}/backup", new ConsoleRunReport());
        Assert.Equal([5], Load().Bases);
        Assert.Equal(["5 a"], Changes());
    }

    private static Event Put(long revision, string key) => new()
    {
        Kv = new KeyValue { Key = ByteString.CopyFromUtf8(key), ModRevision = revision, CreateRevision = revision, Version = 1 },
    };

    private void Begin(DateTimeOffset? time = null)
    {
        Directory.CreateDirectory(Path);
        using var writer = new SegmentWriter(Path, Cluster, null, 1, time ?? s_start);
        writer.Add(new Record { Followed = new Followed { Revision = 1 } }, time ?? s_start);
        writer.Save();
    }

    private BackupHistory Load() => BackupHistory.Load(Path)!;

    private SegmentWriter Open()
    {
        HistoryEnd end = Load().ReadEnd();
        return new SegmentWriter(Path, Load().ClusterId, Load().Segments[^1], end.Revision, end.Time);
    }

    private string[] Changes() => [.. Load().Segments.SelectMany(segment => Load().Read(segment).Records)
        .SelectMany(record => record.Changes?.Events ?? []).Select(change => $"{change.Kv.ModRevision} {change.Kv.Key.ToStringUtf8()}")];
}
