using System.Text;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Observing;
using Quorate.Protocol.SpaceUse;
using Quorate.Protocol.Tenants;
using Quorate.Server.Browser;
using static Quorate.Server.Tests.Api.Calls;
using Headers = Grpc.Core.Metadata;
using Permission = Quorate.Protocol.Authentication.Permission;

namespace Quorate.Server.Tests.Api;

/// <summary>What "ann" sees with the role quorate-observer, after "team" has written, campaigned and deleted under /t/.</summary>
public sealed class ObserverTests : IAsyncLifetime
{
    private const string Role = "quorate-observer";
    private const string Secret = "s3cret";

    private TestServer _server = null!;
    private Protocol.Auth.AuthClient _auth = null!;
    private Protocol.Observing.Calls.CallsClient _calls = null!;
    private Headers _ann = null!;
    private Headers _team = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync(api: new() { Console = ConsoleMode.On });
        (_auth, _calls) = (new(_server.Channel), new(_server.Channel));
        foreach ((string user, string role) in ((string, string)[])[("root", "root"), ("team", "team"), ("ann", Role)])
        {
            _auth.RoleAdd(new() { Name = role });
            _auth.UserAdd(new() { Name = user, Password = Secret });
            _auth.UserGrantRole(new() { User = user, Role = role });
        }

        var keys = new Permission { Key = Bytes("/t/"), RangeEnd = Bytes("/t0"), PermType = Permission.Types.Type.Readwrite };
        _auth.RoleGrantPermission(new() { Name = "team", Perm = keys });
        _auth.RoleAdd(new() { Name = "quorate-limit:keys=9:/t/" });
        _auth.RoleAdd(new() { Name = "quorate-limit:leases=9:team" });
        _auth.AuthEnable(new());
        (_ann, _team) = (LogIn("ann"), LogIn("team"));
        new Election.ElectionClient(_server.Channel).Campaign(new() { Name = Bytes("/t/e"), Value = Bytes(Secret) }, _team);
        _server.Keys.Put(new() { Key = Bytes("/t/gone"), Value = Bytes(Secret) }, _team);
        _server.Keys.DeleteRange(new() { Key = Bytes("/t/gone"), PrevKv = true }, _team);

        // A call is recorded after its response.
        await Eventually.HoldsAsync(() => _calls.CallLoad(new(), _team).Callers.SelectMany(each => each.Methods)
            .Any(each => each.Method == "DeleteRange"));
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task An_observer_sees_the_calls_load_sizes_and_limits_of_others_but_no_value_hash_or_token()
    {
        CallListResponse calls = _calls.CallList(new() { Kinds = { Enum.GetValues<CallRecord.Types.Kind>() } }, _ann);
        CallLoadResponse load = _calls.CallLoad(new(), _ann);
        SpaceResponse space = Measure();
        LimitResponse limits = new Limits.LimitsClient(_server.Channel).LimitList(new(), _ann);
        LockListResponse locks = _calls.LockList(new(), _ann);

        Assert.Contains(calls.Records,
            each => each is { User: "team", Keys: [{ Deleted: 1 } key] } && key.Key == Bytes("/t/gone"));
        Assert.Contains(load.Callers, each => each.User == "team");
        Assert.Contains(load.Prefixes, each => each.Prefix == Bytes("/t/"));
        Assert.Equal((false, 1, 2), (space.Restricted, space.Total.Keys, space.Total.HistoryRevisions));
        Assert.Equal(["team", "/t/"], limits.Limits.Select(each => each.Subject.ToStringUtf8()));
        Assert.Equal((0, 1), (locks.Locks.Count, _calls.LockList(new(), _team).Locks.Count));

        _server.Http.DefaultRequestHeaders.Add("Authorization", _ann[0].Value);
        Assert.Contains(Bytes("/t/").ToBase64(), await _server.Http.GetStringAsync("/quorate/load"));

        IMessage[] seen = [calls, load, space, limits, locks, _auth.UserGet(new() { Name = "team" }, _ann)];
        string all = string.Concat(seen.Select(each => Encoding.Latin1.GetString(each.ToByteArray())));
        string hash = _server.Member.Auth.View.Users["team"].Password.ToStringUtf8();
        Assert.All([Secret, hash, _team[0].Value], hidden => Assert.DoesNotContain(hidden, all));
    }

    /// <summary>Members of Go etcd would refuse such entries.</summary>
    [Fact]
    public void An_observer_reads_users_and_roles_without_an_entry_in_the_log()
    {
        ulong committed = _server.Member.CommittedIndex;

        Assert.Equal(["ann", "root", "team"], _auth.UserList(new(), _ann).Users);
        Assert.Equal(["team"], _auth.UserGet(new() { Name = "team" }, _ann).Roles);
        Assert.Contains("quorate-limit:keys=9:/t/", _auth.RoleList(new(), _ann).Roles);
        AuthRoleGetResponse role = _auth.RoleGet(new() { Role = "team" }, _ann);

        Assert.Equal((Bytes("/t/"), _server.Member.Keyspace.Revision), (role.Perm.Single().Key, role.Header.Revision));
        Assert.Equal(committed, _server.Member.CommittedIndex);
    }

    [Fact]
    public void A_token_shows_nothing_of_others_once_the_role_is_revoked()
    {
        _auth.UserRevokeRole(new() { Name = "ann", Role = Role }, LogIn("root"));

        Assert.Equal((7, 7), (Failure(() => _auth.UserList(new(), _ann)).Code, Failure(() => Measure()).Code));
        Assert.True(_calls.CallList(new(), _ann).IsOwnOnly && _calls.CallLoad(new(), _ann).IsOwnOnly);
        Assert.Empty(new Limits.LimitsClient(_server.Channel).LimitList(new(), _ann).Limits);
    }

    private SpaceResponse Measure() => new Space.SpaceClient(_server.Channel).SpaceUsage(new(), _ann);

    private Headers LogIn(string user) => With("token", _auth.Authenticate(new() { Name = user, Password = Secret }).Token);
}
