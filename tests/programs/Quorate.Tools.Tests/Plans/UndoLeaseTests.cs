using Quorate.Client;

namespace Quorate.Tools.Tests.Plans;

/// <summary>What "etcdutl undo" does with keys that have or had a lease.</summary>
public sealed class UndoLeaseTests
{
    private static readonly TimeSpan s_hour = TimeSpan.FromHours(1);

    /// <summary>Also checks that, by default, undo skips a key whose lease has ended.</summary>
    [Fact]
    public async Task Undo_reattaches_a_recreated_key_to_its_original_lease()
    {
        await using UndoCluster etcd = await StartAsync();
        string output = await etcd.OutputAsync("undo", "/p/", "--revision=3", "--yes");
        Assert.Contains("""
            create  "/p/alive"  "1"  (lease 0000000000000001)
            skip    "/p/ended"  its lease 0000000000000002 has ended
            Keys: 1 to create, 0 to update, 0 to delete, 1 to skip.
            Leases: 1 key will be written with the same lease as at that revision, and deleted when it ends.
            Leases: 1 key will be skipped, because the lease has ended; see --ended-leases.
            """, output);
        Assert.Equal("/p/alive=1@1", await etcd.StateAsync());
    }

    /// <summary>Also checks that running the same undo command again changes nothing.</summary>
    [Theory]
    [InlineData("permanent", "(no lease in place of lease 0000000000000002)", 0)]
    [InlineData("2h", "(a new lease in place of lease 0000000000000002)", 2)]
    public async Task Undo_can_recreate_a_key_whose_lease_no_longer_exists(string choice, string shown, int hours)
    {
        await using UndoCluster etcd = await StartAsync();
        string[] command = ["undo", "/p/", "--revision=3", "--yes", $"--ended-leases={choice}"];
        Assert.Contains(shown, await etcd.OutputAsync(command));
        long lease = (await etcd.Client.GetAsync("/p/ended"))!.Lease;
        Assert.Equal(hours * s_hour, lease == 0 ? TimeSpan.Zero : (await etcd.Client.GetLeaseAsync(lease))!.GrantedTtl);
        Assert.Contains("There is nothing to undo.", await etcd.OutputAsync(command));
    }

    /// <summary>Also checks that skipping one key does not keep undo from restoring another key.</summary>
    [Fact]
    public async Task Undo_skips_a_key_whose_lease_is_revoked_during_the_confirmation_prompt()
    {
        await using UndoCluster etcd = await StartAsync();
        etcd.Operator = async () =>
        {
            await etcd.Client.RevokeLeaseAsync(1);
            return "yes";
        };
        (int code, string output, _) = await etcd.RunAsync("undo", "/p/", "--revision=3", "--ended-leases=permanent");
        Assert.Equal(1, code);
        Assert.Contains("skip    \"/p/alive\"  its lease 0000000000000001 has ended", output);
        Assert.Equal("/p/ended=2", await etcd.StateAsync());
    }

    [Fact]
    public async Task Undo_neither_deletes_nor_overwrites_a_key_that_has_a_lease_now()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.GrantLeaseAsync(s_hour, 1);
        await etcd.PutAsync("/p/a=old", "/p/b=mistake");
        await etcd.Client.PutAsync("/p/a", "new", lease: 1);
        await etcd.Client.PutAsync("/p/lock", "", lease: 1);
        Assert.Contains("""
            skip    "/p/a"  it has a lease in the cluster
            delete  "/p/b"  "mistake"
            skip    "/p/lock"  it has a lease in the cluster
            Keys: 0 to create, 0 to update, 1 to delete, 2 to skip.
            Leases: 2 keys will be skipped, because of a lease, as a lock or a registration has; see --leased-keys.
            """, await etcd.OutputAsync("undo", "/p/", "--revision=2", "--yes", "--ended-leases=permanent"));
        Assert.Equal("/p/a=new@1 /p/lock=@1", await etcd.StateAsync());
    }

    [Fact]
    public async Task Undo_brings_back_a_registration_but_no_released_lock()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.GrantLeaseAsync(s_hour, 0xab);
        await etcd.Client.PutAsync("/p/lock/ab", "", lease: 0xab);
        await etcd.Client.PutAsync("/p/service", "up", lease: 0xab);
        await etcd.Client.DeleteAsync("/p/lock/ab");
        await etcd.Client.DeleteAsync("/p/service");

        Assert.Contains("skip    \"/p/lock/ab\"  it was a place", await etcd.OutputAsync("undo", "/p/", "--revision=3", "--yes"));
        Assert.Equal("/p/service=up@171", await etcd.StateAsync());
    }

    [Fact]
    public async Task Undo_reports_the_leased_keys_that_it_will_delete_or_detach_from_their_lease()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.GrantLeaseAsync(s_hour, 1);
        await etcd.PutAsync("/p/a=1");
        await etcd.Client.PutAsync("/p/a", "1", lease: 1);
        await etcd.Client.PutAsync("/p/lock", "", lease: 1);
        Assert.Contains("""
            update  "/p/a"  "1"  (lease 0000000000000001 -> no lease)
            delete  "/p/lock"  ""  (lease 0000000000000001)
            Keys: 0 to create, 1 to update, 1 to delete, 0 to skip.
            Leases: 1 key will be made permanent, as at that revision, in spite of a lease, which may be that of a lock or a registration.
            Leases: 1 key will be deleted in spite of a lease,
            """, await etcd.OutputAsync("undo", "/p/", "--revision=2", "--yes", "--leased-keys=overwrite"));
        Assert.Equal("/p/a=1", await etcd.StateAsync());
    }

    /// <summary>Also checks that skipping one key does not keep undo from restoring another key.</summary>
    [Fact]
    public async Task Undo_skips_a_key_if_the_user_lacks_write_permission_for_another_key_on_the_same_lease()
    {
        await using UndoCluster etcd = await StartAsync();
        await etcd.Client.PutAsync("/q", "theirs", lease: 1);
        foreach (string name in (string[])["root", "ann"])
        {
            await etcd.Client.AddUserAsync(name, "secret");
            await etcd.Client.AddRoleAsync(name);
            await etcd.Client.GrantRoleAsync(name, name);
        }

        await etcd.Client.GrantPermissionAsync("ann", KeyRange.Prefix("/p/"), mayRead: true, mayWrite: true);
        await etcd.Client.EnableAuthAsync();
        (int code, string output, _) =
            await etcd.RunAsync("undo", "/p/", "--revision=3", "--yes", "--ended-leases=permanent", "--user=ann:secret");
        Assert.Equal(1, code);
        Assert.Contains("""
            skip    "/p/alive"  this user may not write it, or another key of its lease 0000000000000001
            Wrote 1 of 2 keys.
            """, output);
    }

    /// <summary>
    /// At revision 3, each of two keys had a lease. Both keys have since been deleted, and the second key's lease has ended.
    /// </summary>
    private static async Task<UndoCluster> StartAsync()
    {
        UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.GrantLeaseAsync(s_hour, 1);
        await etcd.Client.GrantLeaseAsync(s_hour, 2);
        await etcd.Client.PutAsync("/p/alive", "1", lease: 1);
        await etcd.Client.PutAsync("/p/ended", "2", lease: 2);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await etcd.Client.RevokeLeaseAsync(2);
        return etcd;
    }
}
