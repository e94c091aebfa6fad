using Google.Protobuf;
using Quorate.Protocol.Authentication;

namespace Quorate.Client.Tests;

/// <summary>Tests the methods for users, roles and permissions.</summary>
public sealed class UserTests
{
    [Fact]
    public async Task Permissions_and_roles_can_be_revoked_and_users_deleted()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        foreach (string name in (string[])["ann", "bob"])
        {
            await client.AddUserAsync(name, "secret");
        }

        foreach (string role in (string[])["reader", "writer", "guest"])
        {
            await client.AddRoleAsync(role);
            await client.GrantRoleAsync("ann", role);
        }

        await client.GrantPermissionAsync("reader", KeyRange.Prefix("a/"), mayRead: true, mayWrite: false);
        await client.GrantPermissionAsync("reader", KeyRange.Single("a/"), mayRead: false, mayWrite: true);
        await client.RevokePermissionAsync("reader", KeyRange.Prefix("a/"));
        Assert.Equal([new KeyPermission(KeyRange.Single("a/"), false, true)], await client.GetPermissionsAsync("reader"));

        await client.RevokeRoleAsync("ann", "writer");
        Assert.Equal(["guest", "reader"], await client.GetRolesAsync("ann"));

        await client.DeleteRoleAsync("guest");
        Assert.Equal(["reader", "writer"], await client.ListRolesAsync());
        Assert.Equal(["reader"], await client.GetRolesAsync("ann"));

        await client.DeleteUserAsync("ann");
        Assert.Equal(["bob"], await client.ListUsersAsync());
        Assert.Equal("etcdserver: user name not found",
            (await Assert.ThrowsAsync<EtcdException>(() => client.DeleteUserAsync("ann"))).Detail);
    }

    [Fact]
    public async Task GetPermissionsAsync_reports_no_access_for_a_permission_type_other_than_read_write_or_readwrite()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        await client.AddRoleAsync("role");
        var grant = new Protocol.AuthRoleGrantPermissionRequest
        {
            Name = "role",
            Perm = new Permission { PermType = (Permission.Types.Type)3, Key = ByteString.CopyFromUtf8("a") },
        };

        await client.CallAsync((calls, options) => new Protocol.Auth.AuthClient(calls).RoleGrantPermissionAsync(grant, options),
            isRead: false);

        Assert.Equal([new KeyPermission(KeyRange.Single("a"), false, false)], await client.GetPermissionsAsync("role"));
    }
}
