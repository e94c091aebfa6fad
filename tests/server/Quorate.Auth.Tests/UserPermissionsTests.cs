using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class UserPermissionsTests
{
    [Fact]
    public void A_range_is_allowed_exactly_if_some_role_allows_each_of_its_keys()
    {
        var random = new Random(1);
        byte[][] keys = [[1], [1, 0], [2], [3], [4], [5], [6]], ends = [[], [0], .. keys];
        KeyRange[] ranges = [.. keys.SelectMany(_ => ends, (key, end) => new KeyRange(key, end))];
        byte[][] samples = [.. keys, .. keys.Select(key => (byte[])[.. key, 0])];
        for (int round = 0; round < 2000; round++)
        {
            Role[] roles = [.. Enumerable.Range(0, random.Next(5)).Select(_ => new Role
            {
                KeyPermission = { random.GetItems(ranges, random.Next(4)).Select(range => Grant(range, random.Next(4))) },
            })];
            var user = new UserPermissions([.. roles.Select(role => new RangePermissions([role]))]);

            Assert.DoesNotContain(ranges.Where(range => range.Contains(range.Start)), range =>
                user.MayRead(range) != Allow(range, Permission.Types.Type.Read)
                || user.MayWrite(range) != Allow(range, Permission.Types.Type.Write));

            bool Allow(KeyRange range, Permission.Types.Type type) => samples.Where(key => range.Contains(key))
                .All(key => roles.SelectMany(role => role.KeyPermission).Any(each =>
                    (each.PermType == type || each.PermType == Permission.Types.Type.Readwrite)
                    && new KeyRange(each.Key.ToByteArray(), each.RangeEnd.ToByteArray()).Contains(key)));
        }
    }

    [Fact]
    public void Users_of_one_role_do_not_each_copy_its_permissions()
    {
        KeyRange[] keys = [.. Enumerable.Range(1, 600).Select(number => new KeyRange(BitConverter.GetBytes(number), []))];
        var view = new AuthView(IsEnabled: true, Revision: 1,
            Enumerable.Range(0, 100).ToDictionary(each => $"user{each}", each => new User { Roles = { "all", $"{each}" } }),
            new Dictionary<string, Role>(Enumerable.Range(0, 100).ToDictionary(number => $"{number}", _ => new Role()))
            {
                ["all"] = new() { KeyPermission = { keys.Select(key => Grant(key, type: 0)) } },
            });
        long before = GC.GetAllocatedBytesForCurrentThread();

        int allowed = view.Users.Keys.Count(user => view.PermissionsOf(user).MayRead(keys[^1]));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1_000_000);
        Assert.Equal(100, allowed);
    }

    [Fact]
    public void Only_users_with_the_same_roles_share_their_permissions()
    {
        string[][] roles = [["a", "b"], ["a", "b"], ["ab"], ["a1:b"]];
        var view = new AuthView(IsEnabled: true, Revision: 1,
            roles.Index().ToDictionary(each => $"{each.Index}", each => new User { Roles = { each.Item } }),
            roles.SelectMany(names => names).Distinct().ToDictionary(name => name, _ => new Role()));

        Assert.Equal(["0", "1"], view.Users.Keys.Where(user => view.PermissionsOf(user) == view.PermissionsOf("0")));
    }

    private static Permission Grant(KeyRange range, int type) => new()
    {
        PermType = (Permission.Types.Type)type,
        Key = ByteString.CopyFrom(range.Start),
        RangeEnd = ByteString.CopyFrom(range.End),
    };
}
