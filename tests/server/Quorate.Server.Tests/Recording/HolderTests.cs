using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Quorate.Protocol.SpaceUse;
using Quorate.Server.Recording;
using Quorate.Server.Tests.Api;
using static Quorate.Server.Tests.Api.Calls;
using CallsClient = Quorate.Protocol.Observing.Calls.CallsClient;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Server.Tests.Recording;

public sealed class HolderTests : IAsyncLifetime
{
    private TestServer _server = null!;

    private CallsClient Client => new(_server.Channel);

    private Lease.LeaseClient Leases => new(_server.Channel);

    public async ValueTask InitializeAsync() => _server = await TestServer.StartAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Clients_that_do_not_read_are_named_until_they_leave_and_only_to_root()
    {
        (Metadata root, Metadata app) = EnableUsers();
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_server.Channel).Watch(root);
        for (int number = 0; number < 24; number++)
        {
            _server.Keys.Put(new() { Key = Bytes($"/big/{number}"), Value = ByteString.CopyFrom(new byte[1 << 20]) }, root);
        }

        await watch.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Bytes("/big/"), RangeEnd = Bytes("/big0"), StartRevision = 1 } });
        using AsyncServerStreamingCall<SnapshotResponse> snapshot =
            new Maintenance.MaintenanceClient(_server.Channel).Snapshot(new(), root);
        await snapshot.ResponseStream.MoveNext();
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/kv/range")
        {
            Content = new StringContent("""{"key":"L2JpZy8=","range_end":"L2JpZzA="}"""),
            Headers = { { "Authorization", root[0].Value }, { "Connection", "close" } },
        };
        using HttpResponseMessage range = await _server.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        WaitFor(root, new Holder { User = "root", Connections = 2, Calls = 2, Streams = 1, Watchers = 1, LaggingWatchers = 1 });
        Assert.Equal([("Snapshot", ""), ("Range", "/big/")],
            Client.CallLoad(new(), root).Held.Calls.Where(call => call.Method != "CallLoad")
                .Select(call => (call.Method, call.Key.ToStringUtf8())));
        Assert.Equal(new HeldResources { Holders = { new Holder { User = "app", Connections = 1 } } },
            Client.CallLoad(new(), app).Held);

        Array.ForEach<IDisposable>([watch, snapshot, range], each => each.Dispose());
        WaitFor(root, new Holder { User = "root", Connections = 1 });
    }

    [Fact]
    public void A_lease_counts_for_its_grantee_until_it_ends_and_only_root_learns_the_total()
    {
        (Metadata root, Metadata app) = EnableUsers();
        for (int id = 1; id <= 4; id++)
        {
            Leases.LeaseGrant(new() { ID = id, TTL = 600 }, id == 1 ? root : app);
        }

        Leases.LeaseRevoke(new() { ID = 4 }, root);
        WaitFor(root, new Holder { User = "root", Connections = 1, Leases = 1 }, new Holder { User = "app", Leases = 2 });
        WaitFor(app, new Holder { User = "app", Connections = 1, Leases = 2 });
        Assert.Equal([(3, 3, 3), (0, 0, 0)], ((Metadata[])[root, app]).Select(user => (Client.CallLoad(new(), user).Held.Leases,
            Client.CallLoad(new(), user).Held.AttributedLeases,
            new Space.SpaceClient(_server.Channel).SpaceUsage(new(), user).Leases)));
    }

    [Fact]
    public void Of_ten_thousand_callers_a_report_lists_the_largest()
    {
        var finder = new AccountFinder(new Accounts());
        foreach (int host in Enumerable.Range(1, 10_000).Append(9000))
        {
            finder.Open.Add(finder.Connect(null, null, new IPEndPoint(host, 1)));
        }

        var census = new CallerResourceCounter(reader: null);
        census.Add(finder.Open, asking: null);
        HeldResources held = census.ToMessage();
        Assert.Equal((200, 9800), (held.Holders.Count, held.OmittedHolders));
        Assert.Contains(new Holder { Host = $"{new IPAddress(9000)}", Connections = 2 }, held.Holders);
    }

    [Fact]
    public void Locks_are_listed_with_their_oldest_contenders_for_those_who_may_read_them()
    {
        (Metadata root, Metadata app) = EnableUsers();
        for (int id = 25; id > 0; id--)
        {
            Leases.LeaseGrant(new() { ID = id, TTL = 600 }, root);
            _server.Keys.Put(new PutRequest { Key = Bytes($"/app/job/{id:x}"), Lease = id }, root);
        }

        _server.Keys.Put(new PutRequest { Key = Bytes("/other/1"), Lease = 1 }, root);
        _server.Keys.Put(new PutRequest { Key = Bytes("/app/no-lock/2"), Lease = 1 }, root);
        Assert.Equal(["/app/job", "/other"], Client.LockList(new(), root).Locks.Select(each => each.Name.ToStringUtf8()));
        LockListResponse own = Client.LockList(new(), app);
        Assert.Equal(Enumerable.Range(6, 20).Reverse(), own.Locks.Single().Contenders.Select(each => (int)each.Lease));
        Assert.Equal((5, 0), (own.Locks[0].OmittedContenders, own.OmittedLocks));
        Assert.Equal(Enumerable.Repeat("root", 20), Client.LockList(new(), root).Locks[0].Users);
        Assert.Equal(Enumerable.Repeat("", 20), own.Locks[0].Users);
        Assert.Throws<RpcException>(() => Client.LockList(new()));
    }

    /// <summary>An open view would keep the database from reusing its pages.</summary>
    [Fact]
    public void Listing_locks_or_calls_leaves_no_view_of_the_database_open()
    {
        Leases.LeaseGrant(new() { ID = 1, TTL = 600 });
        for (int round = 0; round < 4; round++)
        {
            _server.Keys.Put(new PutRequest { Key = Bytes("job/1"), Lease = 1 });
            Assert.True(SpinWait.SpinUntil(() => _server.Member.Backend.PendingOperations == 0, 30_000));
            Assert.Single(Client.LockList(new()).Locks);
            Assert.NotEqual(0, Client.CallList(new() { Key = Bytes("job/1") }).ModRevision);
        }

        Assert.True(SpinWait.SpinUntil(() => _server.Member.Backend.OpenReads <= 1, 30_000));
    }

    /// <summary>A call ends on the member after its client has the response.</summary>
    private void WaitFor(Metadata reader, params Holder[] expected)
    {
        IEnumerable<Holder> found = [];
        SpinWait.SpinUntil(() => (found = Client.CallLoad(new(), reader).Held.Holders).SequenceEqual(expected), 30_000);
        Assert.Equal(expected, found);
    }

    private (Metadata Root, Metadata App) EnableUsers()
    {
        var auth = new Protocol.Auth.AuthClient(_server.Channel);
        auth.RoleAdd(new() { Name = "app" });
        auth.RoleGrantPermission(new() { Name = "app", Perm = new() { Key = Bytes("/app/"), RangeEnd = Bytes("/app0") } });
        foreach (string user in (string[])["root", "app"])
        {
            auth.UserAdd(new() { Name = user, Password = "secret" });
            auth.UserGrantRole(new() { User = user, Role = user });
        }

        auth.AuthEnable(new());
        return (LogIn("root"), LogIn("app"));

        Metadata LogIn(string user) => [new("token", auth.Authenticate(new() { Name = user, Password = "secret" }).Token)];
    }
}
