using System.Threading.Channels;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using V3Electionpb;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Runs the NuGet package dotnet-etcd against Quorate.</summary>
public sealed class DotnetEtcdTests : IAsyncLifetime
{
    private TestCluster _cluster = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        _client = Connect();
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task The_dotnet_etcd_client_reads_and_writes_keys_and_runs_transactions()
    {
        await _client.PutAsync("dir/a", "1");
        _client.Put("dir/b", "2");
        Assert.Equal("1", await _client.GetValAsync("dir/a"));
        Assert.Equal(new Dictionary<string, string> { ["dir/a"] = "1", ["dir/b"] = "2" }, await _client.GetRangeValAsync("dir/"));
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare
        {
            Key = ByteString.CopyFromUtf8("dir/a"),
            Target = Compare.Types.CompareTarget.Value,
            Value = ByteString.CopyFromUtf8("1"),
        });
        txn.Success.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("dir/a") } });
        Assert.True((await _client.TransactionAsync(txn)).Succeeded);
        Assert.Equal(1, (await _client.DeleteRangeAsync("dir/")).Deleted);
        Assert.Equal("", await _client.GetValAsync("dir/b"));
    }

    [Fact]
    public async Task The_dotnet_etcd_client_receives_watch_events()
    {
        var seen = Channel.CreateUnbounded<WatchResponse>();
        var request = new WatchRequest
        {
            CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("w"), StartRevision = 1, PrevKv = true },
        };
        long id = await _client.WatchAsync(request, (Action<WatchResponse>)(response => seen.Writer.TryWrite(response)));
        await _client.PutAsync("w", "1");
        await _client.PutAsync("w", "2");
        await _client.DeleteAsync("w");
        var events = new List<string>();
        while (events.Count < 3)
        {
            WatchResponse response = await seen.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60));
            events.AddRange(response.Events.Select(one =>
                $"{one.Type} {one.Kv.Value.ToStringUtf8()} {one.PrevKv?.Value.ToStringUtf8()}"));
        }

        Assert.Equal(["Put 1 ", "Put 2 1", "Delete  2"], events);
        _client.CancelWatch(id);
    }

    [Fact]
    public async Task The_dotnet_etcd_client_uses_leases_locks_and_elections()
    {
        LeaseGrantResponse lease = await _client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 });
        Assert.Equal(60, (await _client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID })).GrantedTTL);
        V3Lockpb.LockResponse held = await _client.LockAsync("lock", lease.ID);
        Assert.Equal($"lock/{lease.ID:x}", held.Key.ToStringUtf8());
        var second = new V3Lockpb.LockRequest { Name = ByteString.CopyFromUtf8("lock") };

        // The client or the server may notice the deadline first, and the library throws a different exception for each.
        Exception waited = await Assert.ThrowsAnyAsync<Exception>(async () =>
            await _client.LockAsync(second, deadline: Connection.Within(1)));
        Assert.True(waited is RpcException { StatusCode: StatusCode.DeadlineExceeded } or OperationCanceledException,
            waited.ToString());
        await _client.UnlockAsync(held.Key.ToStringUtf8());
        await _client.LockAsync(second);
        LeaderKey leader = (await _client.CampaignAsync("post", lease.ID, "me")).Leader;
        Assert.Equal("me", (await _client.LeaderAsync("post")).Kv.Value.ToStringUtf8());
        await _client.ProclaimAsync(leader, "still me");
        Assert.Equal("still me", (await _client.LeaderAsync("post")).Kv.Value.ToStringUtf8());
        await _client.ResignAsync(leader);
        await Assert.ThrowsAsync<RpcException>(async () => await _client.LeaderAsync("post"));
        await _client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID });
    }

    [Fact]
    public async Task The_dotnet_etcd_client_reads_the_cluster_status_and_authenticates()
    {
        Assert.Equal("m1", Assert.Single((await _client.MemberListAsync(new MemberListRequest())).Members).Name);
        Assert.Equal("3.7.5", (await _client.StatusAsync(new StatusRequest())).Version);
        await _client.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await _client.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await _client.AuthEnableAsync(new AuthEnableRequest());
        RpcException refused = await Assert.ThrowsAsync<RpcException>(async () => await _client.GetValAsync("a"));
        Assert.Equal("etcdserver: user name is empty", refused.Status.Detail);
        AuthenticateResponse token = await _client.AuthenticateAsync(new AuthenticateRequest
        {
            Name = "root",
            Password = "secret"
        });
        await _client.PutAsync("a", "1", new Grpc.Core.Metadata { { "token", token.Token } });
        await _client.AuthDisableAsync(new AuthDisableRequest(), new Grpc.Core.Metadata { { "authorization", token.Token } });
        Assert.Equal("1", await _client.GetValAsync("a"));
    }

    private EtcdClient Connect() =>
        new(_cluster.Members[0].Host.ClientUrl, configureChannelOptions: options =>
            options.Credentials = ChannelCredentials.Insecure);
}
