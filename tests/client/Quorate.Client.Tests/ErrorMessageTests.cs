using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>Tests what errors say, and what the client concludes from those of Go members.</summary>
public sealed class ErrorMessageTests
{
    private const string Denied = "etcdserver: permission denied";

    /// <summary>
    /// What etcd 3.4 and 3.5 return while they stop, are removed or have no leader. The last row is from a transfer of the
    /// leadership (spec 08 §11).
    /// </summary>
    [Theory]
    [InlineData(StatusCode.Unknown, "raft: stopped", true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: server stopped", true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: request timed out", true)]
    [InlineData(StatusCode.Unknown, "context deadline exceeded", true)]
    [InlineData(StatusCode.DeadlineExceeded, "context deadline exceeded", true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader", false)]
    [InlineData(StatusCode.Unknown, "raft proposal dropped", false)]
    public async Task The_errors_of_a_leaving_Go_member_are_transient_and_repeat_no_write(StatusCode code, string text,
        bool mayHaveHappened)
    {
        var keys = new Keys(new Status(code, text));
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using EtcdClient client = Patient.Client(server.Endpoint);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));

        Assert.Equal((true, mayHaveHappened, text, 1), (error.IsTransient, error.MayHaveHappened, error.Detail, keys.Puts));
    }

    [Fact]
    public async Task An_error_names_the_operation_the_full_key_and_the_member_but_no_value()
    {
        await using FakeServer server =
            await FakeServer.StartAsync(new Keys(new Status(StatusCode.PermissionDenied, Denied)), new FakeLeases());
        await using EtcdClient client = Patient.Client(server.Endpoint);
        string failed = $"at {client.Connection.Endpoints.All[0].Address} failed: {Denied}";

        EtcdException put = await Assert.ThrowsAsync<EtcdException>(() => client.InNamespace("a/").PutAsync("k", "secret"));
        EtcdException delete = await Assert.ThrowsAsync<EtcdException>(() => client.DeleteAsync("k"));
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        EtcdException locking = await Assert.ThrowsAsync<EtcdException>(() => session.LockAsync("build"));

        Assert.Equal(($"Put \"a/k\" {failed}", Denied, EtcdErrorKind.PermissionDenied), (put.Message, put.Detail, put.Kind));
        Assert.Equal($"DeleteRange \"k\" {failed}", delete.Message);
        Assert.Equal($"\"build\" was not acquired: Txn \"build/{session.LeaseId:x}\" {failed}", locking.Message);
    }

    [Fact]
    public async Task The_clients_of_the_tools_and_the_proxy_keep_the_text_of_etcd()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys(new Status(StatusCode.PermissionDenied, Denied)));
        var flags = new ConnectionFlagValues { Endpoints = [server.Endpoint], DialTimeout = TimeSpan.FromMinutes(1) };
        await using var client = new EtcdClient(flags.ToOptions());

        Assert.Equal(Denied, (await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"))).Message);
    }

    [Fact]
    public async Task An_error_names_the_limit_that_ran_out()
    {
        await using TestMember member = await TestMember.StartAsync();
        EtcdClientOptions options = Patient.Options with { Endpoints = [member.Endpoint] };
        await using var hasty = new EtcdClient(options with { CallTimeout = TimeSpan.Zero });
        await using var small = new EtcdClient(options with { MaxReceiveBytes = 100 });
        await small.PutAsync("k", new byte[200]);

        Assert.StartsWith("Range \"k\" exceeded CallTimeout (0 s): context deadline exceeded",
            (await Assert.ThrowsAsync<EtcdException>(() => hasty.GetAsync("k"))).Message);
        Assert.Contains(" exceeded MaxReceiveBytes (100): ",
            (await Assert.ThrowsAsync<EtcdException>(() => small.GetAsync("k"))).Message);
    }

    [Fact]
    public async Task With_all_members_down_a_failed_login_names_each_but_not_the_password()
    {
        FakeServer[] servers = [await FakeServer.StartAsync(), await FakeServer.StartAsync()];
        await Task.WhenAll(servers.Select(server => server.DisposeAsync().AsTask()));
        await using var client = new EtcdClient(
            Patient.Options with { Endpoints = [.. servers.Select(each => each.Endpoint)], User = "app", Password = "secret" });

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.GetAsync("k"));

        Assert.StartsWith("Authenticate failed: no member can be reached: ", error.Message);
        Assert.All(client.Connection.Endpoints.All, each => Assert.Contains($"{each.Address}: ", error.Message));
        Assert.DoesNotContain("secret", error.ToString());
    }

    private sealed class Keys(Status refusal) : KV.KVBase
    {
        public int Puts { get; private set; }

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            Puts++;
            throw new RpcException(refusal);
        }

        public override Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context) =>
            throw new RpcException(refusal);

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) => throw new RpcException(refusal);
    }
}
