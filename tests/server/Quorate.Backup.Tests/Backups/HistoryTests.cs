using Quorate.Backup.Restore;
using Quorate.CommandLine;

namespace Quorate.Backup.Tests.Backups;

/// <summary>
/// Tests a backup whose cluster is wiped, restored or compacted. A backup history is one series of snapshots and changes; the
/// backup starts a new history when its cluster is replaced.
/// </summary>
public sealed class HistoryTests
{
    private static readonly TimeSpan s_week = TimeSpan.FromDays(7);

    /// <summary>The operator accepts the loss of the cluster's data with "etcdutl backup accept".</summary>
    [Fact]
    public async Task A_backup_keeps_the_data_of_a_wiped_cluster_until_the_operator_runs_etcdutl_backup_accept()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync(s_week);
        await member.Client.PutAsync("precious", "1");
        await member.SettleAsync();
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync();
        await member.StartBackupAsync(s_week);
        member.Clock.Pass(2 * s_week);
        await member.SettleAsync();
        await member.StopBackupAsync();

        // After a restart, the backup must still report that the cluster was wiped unexpectedly.
        await member.StartBackupAsync(s_week);
        await member.StopBackupAsync();
        Assert.Equal(1, member.Report.IsUnexpected.Value);
        Assert.Matches("history-0001: revisions 1 to 2, .* 1 keys.*\n.*history-0002: .* 0 keys.*unexpected",
            member.Refusal(new()));
        Assert.Equal("precious=1", member.KeysAt(new() { History = "history-0001" }));
        Assert.Contains("history-0002 was not expected", member.Verify().Faults, StringComparison.Ordinal);

        Assert.Throws<BackupException>(() => member.Catalog.Accept("history-0001", member.Clock));
        member.Catalog.Accept("history-0002", member.Clock);
        await member.StartBackupAsync(s_week);
        await member.UntilAsync(() => member.Catalog.Histories.Count == 1);
        Assert.Equal((0, ""), (member.Report.IsUnexpected.Value, member.KeysAt(new())));
    }

    /// <summary>The warning appears whether the restored data is from before or after the wipe.</summary>
    [Fact]
    public async Task A_restore_warns_that_the_cluster_was_wiped_if_the_operator_has_not_run_etcdutl_backup_accept()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.PutAsync("precious", "1");
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        string[] bases = [.. member.Catalog.Histories.Select(history => $"{history.Name}/{history.Bases[0].Name}")];

        member.Store.Files.Remove(bases[1], out byte[]? second);
        Assert.Contains("history-0002 reaches revision 1", member.Restore(new()).Notes, StringComparison.Ordinal);

        member.Store.Files[bases[1]] = second!;
        member.Store.Delete(bases[0]);
        Assert.Contains("history-0002, which was not expected", member.Restore(new()).Notes, StringComparison.Ordinal);
        Assert.Contains("history-0002 was not expected", member.Verify(s_week).Faults, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_detects_a_replaced_cluster_even_if_the_old_and_new_cluster_share_revision_and_last_put(
        bool hasOnlyBase)
    {
        await using var member = await BackedUpMember.StartAsync();
        await (hasOnlyBase ? Task.CompletedTask : member.StartBackupAsync());
        await member.Client.PutAsync("a", "first");
        await member.Client.PutAsync("b", "same");
        await (hasOnlyBase ? member.StartBackupAsync() : member.SettleAsync());
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync();
        await member.Client.PutAsync("a", "second");
        await member.Client.PutAsync("b", "same");
        await member.StartBackupAsync();

        Assert.Contains("revision 3 is in several backup series", member.Refusal(new() { Revision = 3 }),
            StringComparison.Ordinal);
        Assert.Equal("a=first b=same", member.KeysAt(new() { Revision = 3, History = "history-0001" }));
        Assert.Equal("a=second b=same", member.KeysAt(new() { Revision = 3, History = "history-0002" }));
    }

    /// <summary>
    /// The cluster is replaced by one whose latest writes are identical. Only a hash reveals that an earlier write differs.
    /// </summary>
    [Fact]
    public async Task Backup_verification_detects_a_backup_that_mixes_data_from_two_clusters()
    {
        await using var member = await BackedUpMember.StartAsync();
        await WriteAsync("first");
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        await member.StopBackupAsync();
        Assert.Contains("revision 22 has the cluster's hash", member.Verify().Findings, StringComparison.Ordinal);
        await member.ReplaceClusterAsync();
        await WriteAsync("second");
        await member.Client.PutAsync("later", "");
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        Assert.Contains("at revision 23, but the cluster had", member.Verify().Faults, StringComparison.Ordinal);

        async Task WriteAsync(string value)
        {
            for (int key = 0; key <= 20; key++)
            {
                await member.Client.PutAsync($"{key}", key == 0 ? value : "same");
            }
        }
    }

    /// <summary>The next hash is due only after an hour. Until then, the later changes would be unchecked.</summary>
    [Fact]
    public async Task A_backup_that_starts_behind_the_cluster_asks_for_the_hash_only_after_it_has_caught_up()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        foreach (int[] keys in Enumerable.Range(0, 3000).Chunk(100))
        {
            await Task.WhenAll(keys.Select(key => member.Client.PutAsync($"{key}", "")));
        }

        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        Assert.Contains("revision 3001 has the cluster's hash", member.Verify().Findings, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_compaction_leaves_a_gap_in_the_backup_only_if_it_removes_revisions_not_yet_backed_up()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        foreach (string key in (string[])["a", "b", "a", "c"])
        {
            await member.Client.PutAsync(key, "1");
        }

        await member.Client.DeleteAsync("c");
        await member.SettleAsync();
        await member.StopBackupAsync();
        await member.Client.CompactAsync(6, isPhysical: true);
        await member.Client.PutAsync("b", "2");
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        await member.StopBackupAsync();
        Assert.Contains("revision 7 has the cluster's hash", member.Verify().Findings, StringComparison.Ordinal);

        await member.Client.PutAsync("b", "3");
        DateTimeOffset lost = member.Clock.GetUtcNow().AddMilliseconds(1);
        await member.Client.CompactAsync(await member.Client.PutAsync("b", "4"));
        member.Clock.Pass(TimeSpan.FromSeconds(1));
        await member.StartBackupAsync();
        Assert.Equal((0, 1), (member.Report.IsUnexpected.Value, member.Report.NewHistories.Value));
        Assert.Equal("a=1 b=4", member.KeysAt(new()));
        Assert.Contains("has all changes only until", member.Refusal(new() { Time = lost }), StringComparison.Ordinal);
    }

    /// <summary>
    /// A restore prints a --point value that identifies the restored data. That value must still select the same data after the
    /// restored cluster has been recorded in the same backup.
    /// </summary>
    [Fact]
    public async Task A_restore_can_be_repeated_exactly_by_passing_the_printed_value_of_the_point_flag()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.Client.PutAsync("a", "1");
        await member.SettleAsync();
        BackedUpMember.Restored first = member.Restore(new());
        string identity = IdentityOf(first);

        // The old cluster keeps running, and a user is added to it. Adding a user does not change the revision.
        await member.Client.AddUserAsync("late", "secret");
        await member.SettleAsync();
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync(first.Directory);
        long revision = await member.Client.PutAsync("b", "1");
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        Assert.Contains($"revision {revision} has the cluster's hash", member.Verify().Findings, StringComparison.Ordinal);

        Assert.Equal(1, member.Report.IsUnexpected.Value);
        BackedUpMember.Restored second = member.RestoreAs(RestorePointToken.Parse(first.Token, member.Catalog));
        Assert.Equal((first.Token, identity), (second.Token, IdentityOf(second)));
        Assert.NotEqual(identity, IdentityOf(member.Restore(new() { Revision = 2 })));
        foreach (string wrong in (string[])["", first.Token[..^1], first.Token.Replace(".2.", ".1.", StringComparison.Ordinal)])
        {
            Assert.Throws<BackupException>(() => RestorePointToken.Parse(wrong, member.Catalog));
        }

        static string IdentityOf(BackedUpMember.Restored restored) => File.ReadAllText($"{restored.Directory}/member/history");
    }

    [Fact]
    public async Task A_backup_written_by_the_first_Quorate_release_can_be_verified_restored_and_appended_to()
    {
        const long Lease = 0x694da2b30f460f0e;
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("FirstRelease");
        Dictionary<string, byte[]> old = new(member.Store.Files);
        var then = new RequestedRestorePoint { Time = TimeText.Parse("time", "2026-12-26T15:54:17.824Z", member.Clock) };
        var listed = new RequestedRestorePoint { Time = TimeText.Parse("time", "2026-12-26T15:54:19.040Z", member.Clock) };
        Assert.Empty(member.Verify().Faults);
        Assert.Equal(("a=1 leased=1", "b=2 leased=1"), (member.KeysAt(then), member.KeysAt(listed)));
        BackedUpMember.Restored restored = member.Restore(new(), isExact: true);
        Assert.Contains("user \"bob\" was added", restored.Notes, StringComparison.Ordinal);

        member.Clock.Jump(listed.Time!.Value.AddHours(1) - member.Clock.GetUtcNow());
        await member.ReplaceClusterAsync(restored.Directory);
        Assert.Equal(TimeSpan.FromSeconds(1000), (await member.Client.GetLeaseAsync(Lease))!.GrantedTtl);
        await member.Client.PutAsync("c", "3");
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        Assert.Equal("history-0001", Assert.Single(member.Catalog.Histories).Name);
        Assert.Equal(("a=1 leased=1", "b=2 c=3 leased=1"), (member.KeysAt(then), member.KeysAt(new())));
        Assert.Matches(": whole\\s+revision 6 has the cluster's hash", member.Verify().Findings);
        Assert.All(old, file => Assert.Equal(file.Value, member.Store.Files[file.Key]));
    }
}
