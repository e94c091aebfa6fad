using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class UserPermissionsTests
{
    [Fact]
    public void Roles_that_are_checked_separately_allow_exactly_what_their_merged_ranges_allow()
    {
        var random = new Random(1);
        byte[][] keys = [[1], [1, 0], [2], [3], [4], [5], [6]], ends = [[], [0], .. keys];
        KeyRange[] ranges = [.. keys.SelectMany(_ => ends, (key, end) => new KeyRange(key, end))];
        for (int round = 0; round < 2000; round++)
        {
            Role[] roles = [.. Enumerable.Range(0, random.Next(5)).Select(_ => new Role
            {
                KeyPermission = { random.GetItems(ranges, random.Next(4)).Select(range => Grant(range, random.Next(4))) },
            })];
            var merged = new RangePermissions(roles);
            var user = new UserPermissions([.. roles.Select(role => new RangePermissions([role]))]);
            bool ordersByEnd = round % 2 == 0;

            Assert.DoesNotContain(ranges, range => merged.MayRead(range, ordersByEnd) != user.MayRead(range, ordersByEnd)
                || merged.MayWrite(range, ordersByEnd) != user.MayWrite(range, ordersByEnd));
        }
    }

    [Fact]
    public void Users_of_one_role_do_not_each_copy_its_permissions()
    {
        KeyRange[] keys = [.. Enumerable.Range(1, 600).Select(number => new KeyRange(BitConverter.GetBytes(number), []))];
        var view = new AuthView(IsEnabled: true, Revision: 1,
            Enumerable.Range(0, 100).ToDictionary(number => $"user{number}", _ => new User { Roles = { "shared" } }),
            new Dictionary<string, Role> { ["shared"] = new() { KeyPermission = { keys.Select(key => Grant(key, type: 0)) } } });
        long before = GC.GetAllocatedBytesForCurrentThread();

        int allowed = view.Users.Keys.Count(user => view.PermissionsOf(user).MayRead(keys[^1]));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 500_000);
        Assert.Equal(100, allowed);
    }

    private static Permission Grant(KeyRange range, int type) => new()
    {
        PermType = (Permission.Types.Type)type,
        Key = ByteString.CopyFrom(range.Start),
        RangeEnd = ByteString.CopyFrom(range.End),
    };
}
