using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Grpc.Core;
using Quorate.Protocol;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// A JWT contains the auth revision at which it was issued, and is outdated when users or roles change (spec 03 §6.5).
/// </summary>
public sealed class WebTokenTests : IAsyncLifetime
{
    private static readonly byte[] s_secret = RandomNumberGenerator.GetBytes(32);

    private readonly string _key = Path.GetTempFileName();
    private TestServer _server = null!;
    private Protocol.Auth.AuthClient _auth = null!;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllBytesAsync(_key, s_secret);
        _server = await TestServer.StartAsync(options =>
            options with { AuthToken = $"jwt,sign-method=HS256,priv-key={_key},ttl=10m" });
        _auth = new Protocol.Auth.AuthClient(_server.Channel);
        _auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "p" });
        _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        _auth.AuthEnable(new AuthEnableRequest());
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        File.Delete(_key);
    }

    [Fact]
    public void Reads_and_admin_requests_fail_with_a_JWT_that_was_issued_before_a_role_was_added()
    {
        string token = _auth.Authenticate(new AuthenticateRequest { Name = "root", Password = "p" }).Token;
        var range = new RangeRequest { Key = Bytes("a") };
        _server.Keys.Range(range, With("token", token));
        _auth.RoleAdd(new AuthRoleAddRequest { Name = "r" }, With("token", token));
        Assert.Equal((3, "etcdserver: revision of auth store is old"),
            Failure(() => _server.Keys.Range(range, With("token", token))));
        Action[] managing =
        [
            () => _auth.RoleAdd(new AuthRoleAddRequest { Name = "s" }, With("token", token)),
            () => _auth.UserAdd(new AuthUserAddRequest { Name = "u", Password = "p" }, With("token", token)),
            () => _server.Keys.Compact(new CompactionRequest { Revision = 1 }, With("token", token)),
            () => new Maintenance.MaintenanceClient(_server.Channel).HashKV(new HashKVRequest(), With("token", token)),
            () => new Cluster.ClusterClient(_server.Channel)
                .MemberRemove(new MemberRemoveRequest { ID = 1 }, With("token", token)),
        ];
        Assert.All(managing, call => Assert.Equal((3, "etcdserver: revision of auth store is old"), Failure(call)));
        string next = _auth.Authenticate(new AuthenticateRequest { Name = "root", Password = "p" }).Token;
        _server.Keys.Range(range, With("token", next));
    }

    [Theory]
    [InlineData("""{"username":"root","revision":3,"exp":4000000000}""", 0, "")]
    [InlineData("""{"username":"root","revision":3}""", 0, "")]
    [InlineData("""{"username":"root","revision":3,"exp":1000000000}""", 16, "etcdserver: invalid auth token")]
    [InlineData("""{"username":"root","revision":3,"nbf":4000000000}""", 16, "etcdserver: invalid auth token")]
    [InlineData("""{"username":"root","revision":"3"}""", 16, "etcdserver: invalid auth token")]
    [InlineData("""{"revision":3}""", 16, "etcdserver: invalid auth token")]
    [InlineData("""{"username":"root"}""", 16, "etcdserver: invalid auth token")]
    [InlineData("""{"username":"root","revision":0}""", 3, "etcdserver: user name is empty")]
    [InlineData("""{"username":"root","revision":9}""", 3, "etcdserver: revision of auth store is old")]
    public void A_JWT_is_accepted_only_if_its_claims_are_valid(string claims, int code, string text)
    {
        string signed = $"{Encode("{\"alg\":\"HS256\",\"typ\":\"JWT\"}")}.{Encode(claims)}";
        string token = $"{signed}.{Base64Url.EncodeToString(HMACSHA256.HashData(s_secret, Encoding.ASCII.GetBytes(signed)))}";
        var range = new RangeRequest { Key = Bytes("a") };
        Assert.Equal((code, text), Outcome(() => _server.Keys.Range(range, With("token", token))));
    }

    private static (int Code, string Text) Outcome(Action call)
    {
        try
        {
            call();
            return (0, "");
        }
        catch (RpcException error)
        {
            return ((int)error.StatusCode, error.Status.Detail);
        }
    }

    private static string Encode(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
}
