using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Capture;
using Quorate.Backup.Restore;
using Quorate.Client;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Tests the backup of leases and users, whose changes do not appear in a watch.</summary>
public sealed class LeasesAndUsersTests
{
    /// <summary>A lease whose TTL the backup does not know is restored with a TTL of one day, and with a warning.</summary>
    [Fact]
    public async Task A_restore_keeps_the_TTLs_of_leases()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        int[] ids = [.. Enumerable.Range(1, 1100)];
        await Parallel.ForEachAsync(ids, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (id, _) =>
        {
            await member.Client.GrantLeaseAsync(TimeSpan.FromSeconds(10_000 + id), id);
            await member.Client.PutAsync($"{id}", "", id);
        });
        await member.Client.RevokeLeaseAsync(1);
        await member.StartBackupAsync();
        await member.StopBackupAsync();

        BackedUpMember.Restored restored = member.Restore(new() { Revision = 1 + ids.Length });
        Assert.Matches("The time of 1 of them is not known.* 86400 s .*: 0000000000000001", restored.Notes);
        await member.ReplaceClusterAsync(restored.Directory);
        Assert.Equal(ids.Select(id => id == 1 ? 86_400.0 : 10_000 + id),
            await Task.WhenAll(ids.Select(async id => (await member.Client.GetLeaseAsync(id))!.GrantedTtl.TotalSeconds)));
    }

    [Fact]
    public async Task A_restored_lease_gets_its_full_TTL_even_if_the_snapshot_records_a_shorter_remaining_TTL()
    {
        await using var member = await BackedUpMember.StartAsync();
        member.LoadRecorded("FirstRelease");
        string directory = member.Restore(new()).Directory;
        member.Store.Files.Clear();
        using (Backend backend = Backend.Open(LocalFileSystem.Instance, $"{directory}/member/snap/db"))
        {
            var lease = new Protocol.Leases.Lease { ID = 7, TTL = 86_400, RemainingTTL = 600 };
            backend.Put(Buckets.Lease, MetaKeys.Encode(7), lease.ToByteArray());
            backend.Commit();
        }

        await member.ReplaceClusterAsync(directory);
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        using Backend restored = Backend.Open(LocalFileSystem.Instance, $"{member.Restore(new()).Directory}/member/snap/db");
        Assert.Contains(new Protocol.Leases.Lease { ID = 7, TTL = 86_400 },
            restored.ReadAll(Buckets.Lease).Select(row => Protocol.Leases.Lease.Parser.ParseFrom(row.Value)));
    }

    [Fact]
    public async Task A_point_in_time_restore_gives_a_reused_lease_id_the_TTL_that_it_had_at_that_time()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        await member.Client.PutAsync("a", "", 7);
        DateTimeOffset before = await member.StartBackupAsync();
        await member.Client.RevokeLeaseAsync(7);
        await member.Client.GrantLeaseAsync(TimeSpan.FromHours(2), 7);
        await member.Client.PutAsync("a", "", 7);
        await member.SettleAsync();
        await member.StopBackupAsync();
        foreach ((RequestedRestorePoint request, int hours) in ((RequestedRestorePoint, int)[])[(new() { Time = before }, 1),
            (new(), 2)])
        {
            await member.ReplaceClusterAsync(member.Restore(request).Directory);
            Assert.Equal(TimeSpan.FromHours(hours), (await member.Client.GetLeaseAsync(7))!.GrantedTtl);
        }
    }

    [Fact]
    public async Task A_point_in_time_restore_yields_the_users_and_passwords_of_that_time_even_if_no_key_changed()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.AddUserAsync("root", "first");
        await member.Client.AddRoleAsync("root");
        await member.Client.GrantRoleAsync("root", "root");
        DateTimeOffset first = await member.StartBackupAsync();
        await member.Client.ChangePasswordAsync("root", "second");
        await member.Client.AddUserAsync("app", "secret");
        DateTimeOffset second = await member.SettleAsync();
        await member.Client.DeleteUserAsync("app");
        member.Clock.Pass(TimeSpan.FromDays(1));
        await member.UntilAsync(() => member.Catalog.Histories[0].Bases.Count == 2);
        await member.SettleAsync();
        await member.StopBackupAsync();

        foreach ((DateTimeOffset? time, string users, string password) in ((DateTimeOffset?, string, string)[])
            [(first, "root", "first"), (second, "app root", "second"), (null, "root", "second")])
        {
            BackedUpMember.Restored restored = member.Restore(new() { Time = time });
            Assert.Empty(restored.Notes);
            await member.ReplaceClusterAsync(restored.Directory);
            await member.Client.EnableAuthAsync();
            await using EtcdClient root = member.Connect("root", password);
            Assert.Equal(users, string.Join(' ', await root.ListUsersAsync()));
        }
    }

    [Fact]
    public async Task A_restore_to_a_time_between_two_backup_runs_warns_if_users_or_roles_changed_in_between()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.AddUserAsync("app", "first");
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        await member.Client.ChangePasswordAsync("app", "second");
        await member.Client.AddRoleAsync("new");
        DateTimeOffset meanwhile = member.Clock.GetUtcNow().AddMinutes(1);
        member.Clock.Pass(TimeSpan.FromHours(1));
        await member.StartBackupAsync();
        Assert.Matches("(?s)Users or roles were changed between .*role \"new\" was added.*new password",
            member.Restore(new() { Time = meanwhile }).Notes);
    }

    [Fact]
    public async Task A_restore_warns_if_users_and_roles_were_backed_up_less_recently_than_keys()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        Assert.Equal("", member.Restore(new()).Notes);

        // Simulate a backup that saves a put, and then loses its connection before it can fetch the list of users again.
        BackupSeries history = member.Catalog.Histories[0];
        var (position, time) = history.ReadEnd();
        var pair = new KeyValue { Key = ByteString.CopyFromUtf8("a"), CreateRevision = 2, ModRevision = 2, Version = 1 };
        using (member.Store.Claim())
        using (var writer = new SegmentWriter(member.Store, history.Head, position, history.LastNumber, time))
        {
            writer.Add(new[] { new Event { Kv = pair } }, isWhole: true, time, notBefore: 0);
            writer.Close(time).Write(member.Store, history.Name);
        }

        Assert.Contains("Users and roles were last read at", member.Restore(new()).Notes, StringComparison.Ordinal);
    }
}
