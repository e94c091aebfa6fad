using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Capture;
using Quorate.Backup.Tests.Stores;

namespace Quorate.Backup.Tests.Backups;

/// <summary>A running backup whose store fails or hangs for a while.</summary>
public sealed class OutageTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Changes_that_the_cluster_compacts_during_an_outage_of_the_store_can_be_restored(bool hangs)
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        var back = new TaskCompletionSource();
        member.Store.Before = (_, _) => (hangs ? back.Task : throw new IOException("outage")).Wait();
        try
        {
            for (int value = 2; value <= 4; value++)
            {
                await member.Client.CompactAsync(await PutAndCloseSegmentAsync(member, $"{value}"), isPhysical: true);
            }

            Assert.Equal(1, member.Report.Revision.Value);
        }
        finally
        {
            member.Store.Before = null;
            back.SetResult();
        }

        await member.SettleAsync();
        Assert.Single(member.Catalog.Histories);
        Assert.Equal(("k=2", "k=4", ""), (member.KeysAt(new() { Revision = 2 }), member.KeysAt(new()), member.Verify().Faults));
    }

    [Fact]
    public async Task Received_changes_are_saved_even_if_the_cluster_is_lost_during_an_outage_of_the_store()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        member.Store.Before = (_, _) => throw new IOException("outage");
        await member.Client.PutAsync("k", "last");
        await member.UntilAsync(() => member.Report.Received == 2 && member.Report.Failures.With("disk").Value > 0);
        await member.ReplaceClusterAsync();
        member.Store.Before = null;
        await member.StopBackupAsync();
        Assert.Equal(("k=last", ""), (member.KeysAt(new()), member.Verify().Faults));
    }

    /// <summary>The backup has no user, so it loses its member while authentication is enabled.</summary>
    [Fact]
    public async Task A_backup_reconnects_to_the_cluster_during_an_outage_of_the_store()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.AddUserAsync("root", "secret");
        await member.Client.GrantRoleAsync("root", "root");
        await member.StartBackupAsync();
        member.Store.Before = (_, _) => throw new IOException("outage");
        await member.Client.EnableAuthAsync();
        await member.UntilAsync(() => member.Report.Failures.With("source").Value > 0);
        await using var root = member.Connect("root", "secret");
        await root.DisableAuthAsync();
        await PutAndCloseSegmentAsync(member, "after");
        member.Store.Before = null;
        await member.StopBackupAsync();
        Assert.Equal(("k=after", ""), (member.KeysAt(new()), member.Verify().Faults));
    }

    [Fact]
    public async Task A_backup_with_a_full_queue_stops_receiving_and_catches_up_later()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync(queueBytes: 1_000_000);
        member.Store.Before = (_, _) => throw new IOException("outage");
        await member.Client.PutAsync("k", new string('x', 1_000_000));
        await member.UntilAsync(() => member.Report.Log.Contains("is full", StringComparison.Ordinal));
        await member.Client.PutAsync("k", "later");
        long failures = member.Report.Failures.With("disk").Value;
        await member.UntilAsync(() => member.Report.Failures.With("disk").Value > failures + 1);
        Assert.Equal(2, member.Report.Received);
        member.Store.Before = null;
        await member.SettleAsync();
        await member.StopBackupAsync();
        Assert.Equal(("k=later", 0), (member.KeysAt(new()), member.Report.QueuedBytes.Value));
    }

    [Fact]
    public void A_saved_segment_lets_go_of_its_records()
    {
        var now = new BackupTime(1, 1);
        using var writer = new SegmentWriter(new MemoryStore(), new FileHead(), new Position { Sample = new() }, 0, now);
        ClosedSegment segment = writer.Close(now);
        Assert.NotEqual(0, segment.Records.Length);
        segment.Dispose();
        Assert.False(segment.Records.CanRead);
    }

    [Fact]
    public async Task A_backup_that_is_stopped_during_an_outage_fails()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        member.Store.Before = (_, _) => throw new IOException("outage");
        await PutAndCloseSegmentAsync(member, "unsaved");
        await Assert.ThrowsAsync<IOException>(member.StopBackupAsync);
    }

    [Fact]
    public async Task A_backup_ends_by_itself_if_the_store_needs_a_restart()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        member.Store.Before = (_, _) => throw new BackupException("the lock is gone");
        await Eventually.HoldsAsync(() => member.HasBackupEnded, () => member.Report.Log);
        await Assert.ThrowsAsync<BackupException>(member.StopBackupAsync);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_segment_can_be_retried_after_a_failed_write_that_took_effect(int lostBytes)
    {
        var store = new MemoryStore();
        using var writer = new SegmentWriter(store, new FileHead(), new Position { Revision = 1 }, 0, new BackupTime(1, 1));
        using ClosedSegment segment = writer.Close(new BackupTime(2, 2));
        segment.Write(store, "history-0001");
        (string name, byte[] content) = store.Files.Single();
        store.Files[name] = content[..^lostBytes];
        segment.Write(store, "history-0001", isRetry: true);
        Assert.Equal(content, store.Files.Single().Value);
    }

    private static async Task<long> PutAndCloseSegmentAsync(BackedUpMember member, string value)
    {
        long revision = await member.Client.PutAsync("k", value);
        await member.UntilAsync(() => member.Report.Received == revision);
        long rounds = member.Report.Rounds;
        await member.UntilAsync(() => member.Report.Rounds > rounds + 3);
        return revision;
    }
}
