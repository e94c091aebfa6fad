using Quorate.Backup.Archive;
using Quorate.Backup.Offline;
using Quorate.Backup.Restore;
using Quorate.Client;
using Quorate.Mvcc.Backing;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Tests that applications can use a cluster that was restored from a continuous backup.</summary>
public sealed class RestoredClusterTests
{
    [Fact]
    public async Task A_restored_database_has_the_size_of_its_keys_however_often_they_were_overwritten()
    {
        await using BackedUpMember member = await BackedUpMember.StartAsync();
        await member.Client.PutAsync("kept", "1");
        await member.Client.PutAsync("deleted", "1");
        await member.StartBackupAsync();
        await member.Client.DeleteAsync("deleted");
        long last = 0;
        for (int number = 0; number < 300; number++)
        {
            last = await member.Client.PutAsync($"busy{number % 2}", new string('v', 100_000));
        }

        // The backup asks for a hash at each connection. This one covers the last 100 revisions.
        await member.SettleAsync();
        await member.StopBackupAsync();
        await member.Client.CompactAsync(last - 100, isPhysical: true);
        await member.StartBackupAsync();
        await member.AwaitHashAsync();
        await member.StopBackupAsync();
        Assert.Contains($"revision {last} has the cluster's hash", member.Verify().Findings);

        // The temporary databases of "verify" and "undo --from" stay small too.
        BackupSeries history = member.Catalog.Histories.Single();
        using (var file = ScratchFile.Create(member.Store, 0))
        using (Backend backend = Backend.Open(file.Files, file.Path))
        {
            ChangeReplay.Run(history, history.Bases[0], last, keptFrom: last, backend, null, (_, _, _) => { });
            Assert.InRange(backend.Size, 0, 15_000_000);
        }

        string directory = member.Restore(new RequestedRestorePoint()).Directory;
        Assert.InRange(new DatabaseInspector($"{directory}/member/snap/db", TimeSpan.Zero).ReadStatus().Size, 200_000, 2 << 20);
        await member.ReplaceClusterAsync(directory);
        Assert.Equal([last - 1, last, 2], (await member.Client.GetPrefixAsync("")).Select(pair => pair.ModRevision));
    }

    [Fact]
    public async Task Each_restore_of_a_backup_has_a_higher_term_than_the_cluster_before_it()
    {
        await using BackedUpMember member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        for (int round = 0; round < 2; round++)
        {
            ulong before = await TermAsync(member.Client);
            member.Clock.Pass(TimeSpan.FromMinutes(1));
            await member.ReplaceClusterAsync(member.Restore(new RequestedRestorePoint()).Directory);
            Assert.InRange(await TermAsync(member.Client), before + 50, ulong.MaxValue);
        }
    }

    /// <summary>The backup follows only the first restored cluster, which is ahead of the clock by one margin.</summary>
    [Fact]
    public async Task Each_restore_of_a_backup_starts_above_what_the_cluster_before_it_can_have_written()
    {
        await using BackedUpMember member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        for (int round = 0; round < 3; round++)
        {
            long before = await member.Client.PutAsync("key", "value");
            if (round == 1)
            {
                await member.StartBackupAsync();
                await member.StopBackupAsync();
            }

            member.Clock.Pass(TimeSpan.FromMinutes(1));
            await member.ReplaceClusterAsync(member.Restore(new RequestedRestorePoint { History = "history-0001" }).Directory);
            Assert.InRange(await member.Client.PutAsync("key", "value"), before + (59 * 100_000), 99_999_999_999_999);
        }
    }

    [Fact]
    public async Task Members_that_are_restored_with_one_token_get_the_same_revision_and_term_at_any_time()
    {
        await using BackedUpMember member = await BackedUpMember.StartAsync();
        member.LoadRecorded("FirstRelease");
        BackedUpMember.Restored first = member.Restore(new RequestedRestorePoint());
        await member.ReplaceClusterAsync(first.Directory);
        ulong term = await TermAsync(member.Client);
        Assert.InRange(term, 1_000_000_000UL, ulong.MaxValue);
        long revision = await member.Client.PutAsync("key", "value");

        member.Clock.Pass(TimeSpan.FromHours(1));
        await member.ReplaceClusterAsync(member.RestoreAs(RestorePointToken.Parse(first.Token, member.Catalog)).Directory);
        Assert.Equal((term, revision), (await TermAsync(member.Client), await member.Client.PutAsync("key", "value")));
    }

    private static async Task<ulong> TermAsync(EtcdClient client) => (await client.GetStatusAsync()).Term;
}
