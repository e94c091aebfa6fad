using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Server.Api.Services;
using static Quorate.Server.Tests.Api.Calls;
using Permission = Quorate.Protocol.Authentication.Permission;

namespace Quorate.Server.Tests.Api;

/// <summary>An open watch ends when its user loses the permission to read its keys, or gets a new password.</summary>
public sealed class WatchRightsTests : IAsyncLifetime
{
    private const string Denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

    private readonly Dictionary<string, string> _passwords = new() { ["root"] = "p", ["u"] = "p" };
    private TestServer _server = null!;
    private Protocol.Auth.AuthClient _auth = null!;
    private global::Grpc.Core.Metadata _root = [];

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _auth = new Protocol.Auth.AuthClient(_server.Channel);
        _auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "p" });
        _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        _auth.UserAdd(new AuthUserAddRequest { Name = "u", Password = "p" });
        foreach (string role in (string[])["a", "b"])
        {
            _auth.RoleAdd(new AuthRoleAddRequest { Name = role });
            _auth.RoleGrantPermission(new AuthRoleGrantPermissionRequest
            {
                Name = role,
                Perm = new Permission { Key = Bytes(role) }
            });
            _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "u", Role = role });
        }
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Revoking_a_role_or_deleting_a_user_cancels_only_the_affected_watches()
    {
        Enable();
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> users = await WatchAsync(LogIn("u"), "a", "b");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> roots = await WatchAsync(_root, "a");

        _auth.UserRevokeRole(new AuthUserRevokeRoleRequest { Name = "u", Role = "a" }, _root);
        Assert.Equal((0, true, Denied), await NextAsync(users));
        _server.Keys.Put(new PutRequest { Key = Bytes("a") }, _root);
        _server.Keys.Put(new PutRequest { Key = Bytes("b") }, _root);
        Assert.Equal((1, false, ""), await NextAsync(users));
        _auth.UserDelete(new AuthUserDeleteRequest { Name = "u" }, _root);
        Assert.Equal((1, true, Denied), await NextAsync(users));
        Assert.Equal((0, false, ""), await NextAsync(roots));
    }

    [Fact]
    public async Task Enabling_authentication_ends_a_stream_without_a_token_so_that_its_client_can_log_in_and_resume()
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> anonymous = await WatchAsync([], "a");
        Enable();
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => NextAsync(anonymous))).StatusCode);
    }

    [Theory]
    [InlineData("u", "root")]
    [InlineData("root", "u")]
    public async Task A_password_change_ends_the_watch_streams_of_that_user_with_status_Unavailable(string user,
        string other)
    {
        Enable();
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> old = await WatchAsync(LogIn(user), "a");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> others = await WatchAsync(LogIn(other), "a");

        _auth.UserChangePassword(new AuthUserChangePasswordRequest { Name = user, Password = _passwords[user] = "q" }, _root);

        RpcException error = await Assert.ThrowsAsync<RpcException>(() => NextAsync(old).WaitAsync(TimeSpan.FromSeconds(20)));
        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
        Assert.Contains("password", error.Status.Detail);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> renewed = await WatchAsync(LogIn(user), "a");
        _auth.UserRevokeRole(new AuthUserRevokeRoleRequest { Name = "u", Role = "b" }, LogIn("root"));
        _server.Keys.Put(new PutRequest { Key = Bytes("a") }, LogIn("root"));
        Assert.Equal((0, false, ""), await NextAsync(renewed));
        Assert.Equal((0, false, ""), await NextAsync(others));
    }

    [Fact]
    public async Task The_same_password_and_grants_again_keep_watches()
    {
        Enable();
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> users = await WatchAsync(LogIn("u"), "a", "b");

        _auth.UserChangePassword(new AuthUserChangePasswordRequest { Name = "u", Password = "p" }, _root);
        _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "u", Role = "a" }, _root);
        _auth.RoleGrantPermission(new AuthRoleGrantPermissionRequest { Name = "a", Perm = new() { Key = Bytes("a") } }, _root);

        // This cancellation shows that the stream has been reviewed.
        _auth.UserRevokeRole(new AuthUserRevokeRoleRequest { Name = "u", Role = "b" }, _root);
        Assert.Equal((1, true, Denied), await NextAsync(users));
        _server.Keys.Put(new PutRequest { Key = Bytes("a") }, _root);
        Assert.Equal((0, false, ""), await NextAsync(users));
    }

    [Fact]
    public async Task A_password_change_ends_the_election_observers_of_that_user()
    {
        Enable();
        _server.Keys.Put(new PutRequest { Key = Bytes("e/1") }, _root);
        using AsyncServerStreamingCall<LeaderResponse> observed =
            new Election.ElectionClient(_server.Channel).Observe(new LeaderRequest { Name = Bytes("e") }, _root);
        Assert.True(await observed.ResponseStream.MoveNext(default));

        _auth.UserChangePassword(new AuthUserChangePasswordRequest { Name = "root", Password = "q" }, _root);

        RpcException error = await Assert.ThrowsAsync<RpcException>(
            () => observed.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        Assert.Contains("password", error.Status.Detail);
    }

    [Fact]
    public void Only_Node_gets_time_to_replace_an_unknown_token_and_not_for_ever()
    {
        const string Node = "grpc-node-js/1.14.7";
        var time = new FakeTimeProvider();
        var grace = new UnknownTokenGrace(time);
        Assert.Equal((true, true, false), (grace.Covers(Node, "a"), grace.Covers(Node, "a"), grace.Covers("grpc-java", "a")));

        time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal((false, true), (grace.Covers(Node, "a"), grace.Covers(Node, "b")));
    }

    private void Enable()
    {
        _auth.AuthEnable(new AuthEnableRequest());
        _root = LogIn("root");
    }

    private global::Grpc.Core.Metadata LogIn(string user) =>
        With("token", _auth.Authenticate(new AuthenticateRequest { Name = user, Password = _passwords[user] }).Token);

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> WatchAsync(
        global::Grpc.Core.Metadata caller, params string[] keys)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_server.Channel).Watch(caller);
        foreach (string key in keys)
        {
            await watch.RequestStream.WriteAsync(new WatchRequest
            {
                CreateRequest =
                new WatchCreateRequest { Key = Bytes(key) }
            });
            Assert.True(await watch.ResponseStream.MoveNext());
            Assert.True(watch.ResponseStream.Current is { Created: true, Canceled: false });
        }

        return watch;
    }

    private static async Task<(long Id, bool Canceled, string Reason)> NextAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch)
    {
        Assert.True(await watch.ResponseStream.MoveNext());
        WatchResponse response = watch.ResponseStream.Current;
        return (response.WatchId, response.Canceled, response.CancelReason);
    }
}
