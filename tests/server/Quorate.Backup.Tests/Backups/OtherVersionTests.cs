using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Capture;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.Backup.Tests.Stores;
using Quorate.Backup.Verification;

namespace Quorate.Backup.Tests.Backups;

/// <summary>
/// Backups that other versions wrote. In the recorded folder "RolledBack", 0.2.0 saved revision 2, 0.3.0 saved the user "ann" and
/// revision 3, and 0.2.0 then saved revisions 4 and 5. "Encrypted" is from 0.3.0, and all before revision 7 has expired.
/// </summary>
public sealed class OtherVersionTests
{
    private static readonly string[] s_times = ["12:54.608", "13:11.886", "13:22.134", "13:24.621"];

    [Fact]
    public async Task A_backup_that_was_continued_after_a_rollback_restores_each_moment_and_can_be_continued_again()
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("RolledBack");
        DateTimeOffset[] times = [.. s_times.Select(time => DateTimeOffset.Parse($"2026-12-27T21:{time}Z"))];
        Check("k=last");

        member.Clock.Jump(times[^1].AddHours(1) - member.Clock.GetUtcNow());
        await member.ReplaceClusterAsync(member.Restore(new(), isExact: true).Directory);
        await member.Client.PutAsync("k", "again");
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        Assert.Single(member.Catalog.Histories);
        Check("k=again");
        Assert.Equal("k=last", member.KeysAt(new() { Time = times[^1].AddMinutes(30) }));

        void Check(string latest)
        {
            Assert.Equal((latest, ""), (member.KeysAt(new()), member.Verify().Faults));
            Assert.Equal(["k=first", "k=upgraded", "k=rolled-back", "k=last"],
                times.Select(time => member.KeysAt(new() { Time = time })));
        }
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public async Task Users_that_were_saved_before_a_rollback_are_restored(long revision)
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("RolledBack");
        await member.ReplaceClusterAsync(member.Restore(new() { Revision = revision }).Directory);
        Assert.Equal(["ann"], await member.Client.ListUsersAsync());
    }

    /// <param name="forgedSuffix">That of a copy of the genuine mark, whose name says that all has expired.</param>
    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData(".gz.enc")]
    public async Task An_encrypted_backup_obeys_only_the_expiry_marks_that_were_written_with_its_key(string? forgedSuffix)
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("Encrypted");
        var key = new EncryptionKey([.. Enumerable.Repeat((byte)'k', 64)], "key");
        var store = new CompressedStore(new EncryptedStore(member.Store, key), compresses: true);
        string forged = $"history-0001/{new ExpiryMarker(ExpiryMarker.Nothing, 1).Name}{forgedSuffix}";
        if (forgedSuffix is not null)
        {
            member.Store.Files[forged] =
                member.Store.Files.Single(file => file.Key.Contains("expired", StringComparison.Ordinal)).Value;
        }

        var clock = new BackupClock(member.Clock, BackupCatalog.Load(store));
        await using var retention = new Retention(store, TimeSpan.FromDays(1), clock, member.Report);
        retention.Apply();

        var catalog = BackupCatalog.Load(store);
        var k = ByteString.CopyFromUtf8("k");
        Assert.Equal("newest", BackupKeyReader.Read(RestorePoint.Find(catalog, new()), k, ByteString.CopyFrom(0))
            .Single().Value.ToStringUtf8());
        Assert.Equal(7, Assert.Single(catalog.Histories[0].Expiries).First.Revision);
        Assert.Equal(forgedSuffix is null ? [] : [$"memory/{forged}"],
            BackupCheck.Run(catalog, null, member.Clock, _ => { }, (_, _, _) => { }).Faults
                .Select(fault => fault.Split(' ')[0]));
    }

    [Theory]
    [InlineData("changes-000000000005-000000000009-00000001-1-2.zst", true)]
    [InlineData("changes-5-9-1-1-2-3", true)]
    [InlineData("format-3", true)]
    [InlineData("changes-5-9-1-1-2 (1)", true)]
    [InlineData("changes-5-9-1-1-2-v2", true)]
    [InlineData(".DS_Store", false)]
    [InlineData("base-000000000005-00000001.db.gz.sha256", false)]
    [InlineData("changes-000000000001-000000000005 (1)", false)]
    [InlineData("changes-000000000005-000000000009.gz.1a2b3c4d.partial", false)]
    public void A_file_of_a_later_format_is_refused_but_a_stray_file_is_ignored(string name, bool isRefused)
    {
        var store = new MemoryStore { Files = { [$"history-0001/{name}"] = [] } };
        store.Files["history-0001/changes-000000000001-000000000005"] = [];
        if (isRefused)
        {
            Assert.Contains(name, Assert.Throws<BackupException>(() => BackupCatalog.Load(store)).Message);
        }
        else
        {
            Assert.Single(BackupCatalog.Load(store).All);
        }
    }

    [Fact]
    public void A_record_of_an_unknown_kind_is_refused()
    {
        var store = new MemoryStore();

        // An empty message in field 15.
        RecordFile.Write(store, "a", new BackupTime(1, 1), new FileHead(), Archive.Records.Record.Parser.ParseFrom([0x7a, 0]));
        Assert.Throws<BackupException>(() => RecordFile.Read(store.Open("a"), "a").Count());
    }
}
