using Quorate.Protocol;
using Quorate.Protocol.SpaceUse;
using static Quorate.Server.Tests.Api.Calls;
using Permission = Quorate.Protocol.Authentication.Permission;

namespace Quorate.Server.Tests.Api;

public sealed class SpaceUsageServiceTests
{
    [Fact]
    public async Task Only_readable_keys_are_counted_and_a_NOSPACE_alarm_is_no_obstacle()
    {
        await using TestServer server = await TestServer.StartAsync();
        var auth = new Protocol.Auth.AuthClient(server.Channel);
        var space = new Space.SpaceClient(server.Channel);
        Array.ForEach(["/a/1", "/a/2", "/a0", "/b/1", "/b/11", "/w/1", "/z/1"],
            key => server.Keys.Put(new PutRequest { Key = Bytes(key) }));
        auth.RoleAdd(new AuthRoleAddRequest { Name = "a" });
        Grant("/a/", "/a0", Permission.Types.Type.Readwrite);
        Grant("/b/1", "", Permission.Types.Type.Read);
        Grant("/w/", "/w0", Permission.Types.Type.Write);
        Grant("/z", "\0", Permission.Types.Type.Read);
        foreach (string user in (string[])["root", "a"])
        {
            auth.UserAdd(new AuthUserAddRequest { Name = user, Password = "p" });
            auth.UserGrantRole(new AuthUserGrantRoleRequest { User = user, Role = user });
        }

        new Maintenance.MaintenanceClient(server.Channel).Alarm(new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = server.Member.Id,
            Alarm = AlarmType.Nospace,
        });
        Assert.Equal((3, "etcdserver: depth must be between 0 and 64"),
            Failure(() => space.SpaceUsage(new SpaceRequest { Depth = -1 })));
        auth.AuthEnable(new AuthEnableRequest());

        Assert.Equal(("/b/11 /a/1 /a/2 /b/1 /w/1 /z/1 /a0", 7 * 68, false), Measure("root", ""));
        Assert.Equal(("/a/1 /a/2 /b/1 /z/1", 4 * 68, true), Measure("a", ""));
        Assert.Equal(("/b/1", 68, true), Measure("a", "/b/"));
        Assert.Equal(("/a/2", 68, false), Measure("a", "/a/2"));
        Assert.Equal((7, "etcdserver: permission denied"), Failure(() => Measure("a", "/w/")));
        Assert.Equal((3, "etcdserver: user name is empty"), Failure(() => space.SpaceUsage(new SpaceRequest())));

        void Grant(string key, string end, Permission.Types.Type type) => auth.RoleGrantPermission(new()
        {
            Name = "a",
            Perm = new Permission { Key = Bytes(key), RangeEnd = Bytes(end), PermType = type },
        });

        (string, long, bool) Measure(string user, string prefix)
        {
            string token = auth.Authenticate(new AuthenticateRequest { Name = user, Password = "p" }).Token;
            SpaceResponse found = space.SpaceUsage(new SpaceRequest { Prefix = Bytes(prefix) }, With("token", token));
            string names = string.Join(' ', found.LargestKeys.Select(row => row.Name.ToStringUtf8()));
            return (names, found.Total.LiveBytes, found.Restricted);
        }
    }
}
