using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Capture;
using Quorate.Backup.Stores;
using Quorate.Backup.Tests.Stores;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Tests.Backups;

/// <summary>The files of a backup: how they are written, when they expire, and what happens when some are lost.</summary>
public sealed class FileTests
{
    private static readonly TimeSpan s_day = TimeSpan.FromDays(1);
    private static readonly BackupTime s_start = new(1_000_000, 1_000_000);

    [Theory]
    [InlineData(1)]
    [InlineData(8 << 20)]
    public void A_backup_does_not_save_a_revision_until_all_watch_events_of_that_revision_have_arrived(int valueSize)
    {
        var store = new MemoryStore();
        using SegmentWriter writer = NewWriter(store);

        // The events of revision 3 arrive in three fragments of a watch response. The watch then breaks before all events of
        // revision 4 have arrived.
        writer.Add(Puts((2, "a"), (3, "a")), isWhole: false, s_start, 0);
        writer.Add(Puts((3, "b")), isWhole: false, s_start, 0);
        writer.Add(Puts((3, "c"), (4, "d")), isWhole: false, s_start, 0);
        writer.Add(Puts((4, "e")), isWhole: false, s_start, 0);
        writer.DropPartialRevision();
        Save();
        Assert.Equal(["c", "b", "a"], writer.Position.Sample.Keys.Select(sampled => sampled.Key.ToStringUtf8()));
        Assert.Throws<SeriesLostException>(() => writer.Add(Puts((5, "f")), isWhole: true, s_start, 0));
        writer.Add(Puts((4, "d")), isWhole: true, s_start, 0);
        Save();

        BackupSeries history = BackupCatalog.Load(store).Histories[0];
        Assert.Equal(["2a 3a 3b 3c", "4d"], history.Segments.Select(segment => string.Join(' ', history.Read(segment.Name)
            .SelectMany(record => record.Changes?.Events ?? [])
            .Select(change => $"{change.Kv.ModRevision}{change.Kv.Key.ToStringUtf8()}"))));

        void Save()
        {
            using ClosedSegment segment = writer.Close(s_start);
            segment.Write(store, "history-0001");
        }

        Event[] Puts(params (long Revision, string Key)[] puts) => [.. puts.Select(put => new Event
        {
            Kv = new KeyValue
            {
                Key = ByteString.CopyFromUtf8(put.Key),
                ModRevision = put.Revision,
                Value = ByteString.CopyFrom(new byte[valueSize]),
            },
        })];
    }

    /// <summary>Also checks that the backup deletes no file, since no retention time is set.</summary>
    [Fact]
    public async Task A_backup_saves_each_change_only_once()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        int deletions = 0;
        member.Store.Before = (operation, _) => deletions += operation == "delete" ? 1 : 0;
        await member.Client.PutAsync("large", new string('x', 1_000_000));
        for (int put = 0; put < 3; put++)
        {
            await member.SettleAsync();
            await member.Client.PutAsync("small", "x");
        }

        Assert.Equal((0, 1), (deletions, member.Store.Files.Count(file => file.Value.Length > 1_000_000)));
    }

    [Fact]
    public async Task Backup_verification_reports_each_required_file_that_is_missing_or_damaged()
    {
        await using BackedUpMember member = await StartWithBasesAsync(2, keep: null);
        await member.StopBackupAsync();
        BackupSeries history = member.Catalog.Histories[0];
        Segment[] needed = [.. history.Segments.Where(segment => segment.Number >= history.Bases[0].Number)];
        foreach (string name in ((Segment[])[needed[0], needed[1], needed.First(each => each.Through > each.After), needed[^1]])
            .Select(segment => segment.Name).Concat(history.Bases.SelectMany(file => (string[])[file.Name, file.InfoName]))
            .Select(name => $"{history.Name}/{name}"))
        {
            member.Store.Files.Remove(name, out byte[]? content);
            Assert.True(member.Verify().Faults.Contains("missing", StringComparison.Ordinal), name);
            member.Store.Files[name] = content!;
            content![content.Length / 2] ^= 1;
            Assert.Contains(name, member.Verify().Faults, StringComparison.Ordinal);
            content[content.Length / 2] ^= 1;
        }

        member.Store.Delete("README.txt");
        Assert.Empty(member.Verify().Faults);
    }

    /// <summary>Also checks that a file in an unrelated folder is ignored.</summary>
    [Fact]
    public async Task Loading_the_catalog_of_a_backup_does_not_list_the_top_level_folder_of_the_backup_storage()
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("FirstRelease");
        member.Store.Files["other/history-0001/changes.enc"] = [1];
        member.Store.Before = (action, name) => Assert.False(action == "list" && name.Length == 0);
        Assert.Single(BackupCatalog.Load(new EncryptedStore(member.Store, key: null)).Restorable);
    }

    [Fact]
    public async Task A_damaged_backup_file_affects_only_the_restores_that_need_that_file()
    {
        await using BackedUpMember member = await StartWithBasesAsync(3, keep: null);
        await member.StopBackupAsync();
        BackupSeries history = member.Catalog.Histories[0];
        Damage(history.Bases[2].Name);
        Assert.Contains("the one before it", member.Restore(new()).Notes, StringComparison.Ordinal);

        // Damage the backup file that holds the key changes up to revision 3, which is the revision of the second full snapshot.
        Damage(history.Segments.First(segment => segment.Through == 3).Name);
        Assert.Equal(3, member.Restore(new() { Revision = 3 }).Revision);
        Assert.Equal("day=3", member.KeysAt(new()));
        Damage(history.Bases[1].Name);
        Assert.Contains("2 can be restored", Assert.Throws<DamagedBackupException>(() => member.Restore(new())).Message,
            StringComparison.Ordinal);

        void Damage(string name) => member.Store.Files[$"{history.Name}/{name}"][^40] ^= 1;
    }

    [Fact]
    public async Task Downtime_of_the_backup_process_does_not_count_towards_the_retention_time()
    {
        await using BackedUpMember member = await StartWithBasesAsync(3, 2.5 * s_day);
        await member.StopBackupAsync();
        var clock = new BackupClock(member.Clock, member.Catalog);
        await using var retention = new Retention(member.Store, 2.5 * s_day, clock, member.Report);
        member.Clock.Jump(100 * s_day);
        retention.Apply();
        Assert.Equal([2, 3, 4], Bases());

        // Simulate a restart of the backup process after a month of downtime.
        member.Clock.Pass(30 * s_day);
        await using var next =
            new Retention(member.Store, 2.5 * s_day, new BackupClock(member.Clock, member.Catalog), member.Report);
        next.Apply();
        Assert.Equal([2, 3, 4], Bases());
        member.Clock.Pass(2 * s_day);
        next.Apply();
        Assert.Equal([3, 4], Bases());
        member.Clock.Pass(100 * s_day);
        next.Apply();
        Assert.Equal([4], Bases());
        Assert.Equal(("day=3", ""), (member.KeysAt(new()), member.Verify().Faults));

        long[] Bases() => [.. member.Catalog.Histories[0].Bases.Select(file => file.Revision)];
    }

    [Fact]
    public async Task A_copy_of_a_backup_is_valid_even_if_expired_files_are_deleted_during_the_copy()
    {
        await using BackedUpMember member = await StartWithBasesAsync(3, keep: null);
        await member.StopBackupAsync();
        await using var retention =
            new Retention(member.Store, s_day / 2, new BackupClock(member.Clock, member.Catalog), member.Report);

        // Expired files are not deleted at once, so a job that copies the backup can still read them an hour later.
        string[] listed = [.. member.Store.Files.Keys];
        retention.Apply();
        member.Clock.Pass(TimeSpan.FromHours(1));
        retention.Apply();
        Assert.Subset(member.Store.Files.Keys.ToHashSet(), listed.ToHashSet());

        // Simulate a job that copies the backup while expired files are being deleted, and so copies only some of those files.
        // The copy must still be valid.
        Dictionary<string, byte[]> before = new(member.Store.Files);
        member.Clock.Pass(TimeSpan.FromHours(6));
        retention.Apply();
        string[] deleted = [.. before.Keys.Except(member.Store.Files.Keys).Order(StringComparer.Ordinal)];
        Assert.Contains(deleted, name => name.EndsWith(".db", StringComparison.Ordinal));
        foreach (string name in deleted.Where((_, index) => index % 2 == 0))
        {
            member.Store.Files[name] = before[name];
        }

        Assert.Equal(("day=2", ""), (member.KeysAt(new() { Revision = 3 }), member.Verify().Faults));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_last_intact_base_snapshot_does_not_expire(bool isAlreadyMarked)
    {
        await using BackedUpMember member = await StartWithBasesAsync(3, keep: null);
        await member.StopBackupAsync();
        await using var retention =
            new Retention(member.Store, s_day, new BackupClock(member.Clock, member.Catalog), member.Report);
        for (int round = 0; round < 4; round++)
        {
            if (round == (isAlreadyMarked ? 1 : 0))
            {
                member.Store.Files[$"history-0001/{member.Catalog.Histories[0].Bases[^1].Name}"][100] ^= 1;
            }

            member.Clock.Pass(2 * s_day);
            retention.Apply();
        }

        Assert.Equal([3, 4], member.Catalog.Histories[0].Bases.Select(file => file.Revision));
        Assert.Equal(("day=3", 1), (member.KeysAt(new()), member.Report.Failures.With("disk").Value));
    }

    [Fact]
    public async Task A_running_backup_replaces_a_newest_base_snapshot_that_it_finds_damaged()
    {
        await using BackedUpMember member = await StartWithBasesAsync(2, s_day / 4);
        BaseSnapshotName damaged = member.Catalog.Histories[0].Bases[^1];
        member.Store.Files[$"history-0001/{damaged.Name}"][100] ^= 1;
        member.Clock.Pass(s_day / 2);
        await member.UntilAsync(() => member.Catalog.Histories[0].Bases[^1] != damaged);
        Assert.DoesNotContain("damaged", member.Restore(new()).Notes, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_history_does_not_expire_if_the_acceptance_or_the_base_of_its_successor_is_not_intact(bool isForged)
    {
        await using BackedUpMember member = await StartWithBasesAsync(1, keep: null);
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        member.Catalog.Accept("history-0002", member.Clock);
        member.Store.Files[$"history-0002/{(isForged ? "accepted" : member.Catalog.Histories[1].Bases[0].Name)}"] = [];
        await using var retention =
            new Retention(member.Store, s_day, new BackupClock(member.Clock, member.Catalog), member.Report);
        member.Clock.Pass(2 * s_day);
        retention.Apply();
        Assert.Equal("day=1", member.KeysAt(new() { History = "history-0001" }));
    }

    private static SegmentWriter NewWriter(MemoryStore store) =>
        new(store, new FileHead(), new Position { Revision = 1, Sample = new Sample() }, 0, s_start);

    /// <summary>
    /// Takes one full snapshot per day. In each snapshot, the key "day" holds the number of the day. The first snapshot has
    /// revision 2.
    /// </summary>
    private static async Task<BackedUpMember> StartWithBasesAsync(int days, TimeSpan? keep)
    {
        var member = await BackedUpMember.StartAsync();
        await member.Client.PutAsync("day", "1");
        await member.StartBackupAsync(keep);
        for (int day = 2; day <= days; day++)
        {
            await member.Client.PutAsync("day", $"{day}");
            await member.SettleAsync();
            member.Clock.Pass(s_day);
            await member.UntilAsync(() => member.Catalog.Histories[0].Bases.Count == day);
            await member.SettleAsync();
        }

        return member;
    }
}
