using Grpc.Core;
using Quorate.Protocol;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>Tests which servers a promotion calls. The client's endpoint is the follower 2, and 1 leads.</summary>
public sealed class LearnerPromotionTests
{
    private static RpcException NotLeader => new(new Status(EtcdErrors.NotLeader.Code, EtcdErrors.NotLeader.Message));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_leader_is_called_if_a_follower_refers_to_it_or_stays_silent(bool isSilent)
    {
        var atLeader = new Members(_ => Task.CompletedTask);
        await using FakeServer leader = await FakeServer.StartAsync(atLeader, new Statuses(id: 1));
        var atFollower = new Members(call => isSilent ? Task.Delay(Timeout.Infinite, call.CancellationToken) : throw NotLeader)
        {
            List = [new() { ID = 1, ClientURLs = { leader.Endpoint } }, new() { ID = 2 }],
        };
        await using FakeServer follower = await FakeServer.StartAsync(atFollower, new Statuses(id: 2), new Logins());
        await using EtcdClient client = Connect(follower, atFollower);

        await client.PromoteMemberAsync(3);

        Assert.Equal(1, atLeader.Promotions);
    }

    [Fact]
    public async Task A_slow_promotion_succeeds_although_the_leader_drops_the_second_request()
    {
        var repeated = new TaskCompletionSource();
        var atLeader = new Members(call =>
        {
            repeated.SetResult();
            return Task.Delay(Timeout.Infinite, call.CancellationToken);
        });
        await using FakeServer leader = await FakeServer.StartAsync(atLeader, new Statuses(id: 1));
        var atFollower = new Members(_ => repeated.Task) { List = [new() { ID = 1, ClientURLs = { leader.Endpoint } }] };
        await using FakeServer follower = await FakeServer.StartAsync(atFollower, new Statuses(id: 2), new Logins());
        await using EtcdClient client = Connect(follower, atFollower);

        await client.PromoteMemberAsync(3);

        Assert.Equal((1, 1), (atFollower.Promotions, atLeader.Promotions));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_stranger_at_an_advertised_URL_gets_no_password_and_at_a_shared_one_no_token(bool isShared)
    {
        var logins = new Logins();
        var statuses = new Statuses(id: null);
        await using FakeServer stranger = await FakeServer.StartAsync(logins, statuses);
        var atFollower = new Members(_ => throw NotLeader)
        {
            List =
            [
                new() { ID = 1, ClientURLs = { stranger.Endpoint } },
                new() { ID = 2, ClientURLs = { isShared ? stranger.Endpoint : "http://unused.invalid:1" } },
            ],
        };
        await using FakeServer follower = await FakeServer.StartAsync(atFollower, new Statuses(id: 2), new Logins());
        await using EtcdClient client = Connect(follower, atFollower);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PromoteMemberAsync(3));

        Assert.Equal((EtcdErrorKind.NotLeader, false, !isShared), (error.Kind, logins.WasCalled, statuses.WasCalled));
    }

    [Fact]
    public async Task A_stranger_on_this_host_gets_no_token_unless_the_endpoint_shows_that_the_members_run_here()
    {
        var statuses = new Statuses(id: null);
        await using FakeServer stranger = await FakeServer.StartAsync(statuses);
        var atFollower = new Members(_ => throw NotLeader) { List = [new() { ID = 1, ClientURLs = { stranger.Endpoint } }] };
        await using FakeServer follower = await FakeServer.StartAsync(atFollower, new Statuses(id: 2), new Logins());
        await using EtcdClient client = Connect(follower, advertiser: null);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PromoteMemberAsync(3));

        Assert.Equal((EtcdErrorKind.NotLeader, false), (error.Kind, statuses.WasCalled));
    }

    /// <param name="advertiser">The service that is to list the endpoint as a client URL.</param>
    private static EtcdClient Connect(FakeServer member, Members? advertiser)
    {
        advertiser?.List.Add(new Member { ID = 4, ClientURLs = { member.Endpoint } });
        return new(Patient.Options with { Endpoints = [member.Endpoint], User = "root", Password = "secret" });
    }

    private sealed class Members(Func<ServerCallContext, Task> promote) : Cluster.ClusterBase
    {
        public List<Member> List { get; init; } = [];

        public int Promotions { get; private set; }

        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse { Header = new() { ClusterId = 7 }, Members = { List } });

        public override async Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, ServerCallContext context)
        {
            Promotions++;
            await promote(context);
            return new MemberPromoteResponse();
        }
    }

    /// <param name="id">Null for a member of another cluster, which refuses the token.</param>
    private sealed class Statuses(ulong? id) : Maintenance.MaintenanceBase
    {
        public bool WasCalled { get; private set; }

        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
        {
            WasCalled = true;
            if (id is not { } member)
            {
                throw new RpcException(new Status(StatusCode.Unauthenticated, EtcdErrors.InvalidAuthToken.Message));
            }

            return Task.FromResult(new StatusResponse { Header = new() { ClusterId = 7, MemberId = member }, Leader = 1 });
        }
    }

    private sealed class Logins : Protocol.Auth.AuthBase
    {
        public bool WasCalled { get; private set; }

        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
        {
            WasCalled = true;
            return Task.FromResult(new AuthenticateResponse { Token = "a.b.c" });
        }
    }
}
