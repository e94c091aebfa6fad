using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Tools.Tests;

/// <summary>
/// Tests the "etcdctl endpoint" commands, which query each member, in a cluster with users, a learner and a broken member.
/// </summary>
[Collection("console")]
public sealed class EndpointCommandTests : IAsyncLifetime
{
    private const string Notice = "sending the database to member 2: 37% of 30 GB";

    private readonly Members _members = new();
    private FakeServer _voter = null!;
    private FakeServer _learner = null!;

    public async ValueTask InitializeAsync()
    {
        _voter = await FakeServer.StartAsync(_members, new FakeEtcd.Users(new()), new Statuses(isLearner: false));
        _learner = await FakeServer.StartAsync(new LearnerLogins(), new Statuses(isLearner: true));
        _members.Urls.AddRange([_learner.Endpoint, _voter.Endpoint]);
    }

    public async ValueTask DisposeAsync()
    {
        await _voter.DisposeAsync();
        await _learner.DisposeAsync();
    }

    [Fact]
    public async Task Endpoint_status_queries_a_learner_with_an_auth_token_issued_by_a_voter()
    {
        (int code, string output, _) = await RunAsync("endpoint", "--cluster", "status");

        Assert.Equal(0, code);
        Assert.Equal(_members.Urls, EndpointsIn(output));
    }

    [Fact]
    public async Task Endpoint_status_still_prints_the_healthy_members_if_one_member_refuses_calls()
    {
        await using FakeServer broken = await FakeServer.StartAsync();
        _members.Urls.Insert(0, broken.Endpoint);

        (int code, string output, string error) = await RunAsync("endpoint", "status", "--cluster");

        Assert.Equal(1, code);
        Assert.Equal(_members.Urls.Skip(1), EndpointsIn(output));
        Assert.Contains($"Failed to get the status of endpoint {broken.Endpoint}", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Endpoint_status_prints_a_members_informational_messages_to_stderr_unless_the_output_is_JSON()
    {
        (_, string output, string error) = await RunAsync("endpoint", "status");
        Assert.DoesNotContain(Notice, output, StringComparison.Ordinal);
        Assert.Equal($"Notice from {_voter.Endpoint}: {Notice}\n", error);

        (_, output, error) = await RunAsync("endpoint", "status", "--write-out=json");
        Assert.Contains($"\"notices\":[\"{Notice}\"]", output, StringComparison.Ordinal);
        Assert.Equal("", error);
    }

    [Fact]
    public async Task Etcdctl_authenticates_through_the_next_endpoint_if_the_first_endpoint_hangs()
    {
        using var hanging = new TcpListener(IPAddress.Loopback, 0);
        hanging.Start();

        (int code, _, string error) = await InProcessEtcdctl.RunAsync([$"--endpoints={hanging.LocalEndpoint},{_voter.Endpoint}",
            "--user=root:secret", "--command-timeout=60s", "member", "list"]);

        Assert.Equal((0, ""), (code, error));
    }

    /// <param name="kind">What the member reports; null for Go etcd, which lacks the service.</param>
    [Theory]
    [InlineData(ConcernKind.MemberStalled, 1)]
    [InlineData(ConcernKind.SlowDisk, 0)]
    [InlineData(null, 0)]
    public async Task Endpoint_health_fails_for_a_member_that_reports_a_stall(ConcernKind? kind, int expected)
    {
        await using FakeServer member =
            await FakeServer.StartAsync(new FakeEtcd.Keys(new()), new Statuses(isLearner: false), new Reports(kind));

        (int code, _, string error) = await InProcessEtcdctl.RunAsync(
            [$"--endpoints={member.Endpoint}", "--dial-timeout=60s", "--command-timeout=60s", "endpoint", "health"]);

        Assert.Equal((expected, expected == 1), (code, error.Contains("its finding", StringComparison.Ordinal)));
    }

    private static IEnumerable<string> EndpointsIn(string output) =>
        output.TrimEnd().Split('\n').Select(row => row.Split(',')[0]);

    private Task<(int Code, string Output, string Error)> RunAsync(params string[] words) => InProcessEtcdctl.RunAsync(
        [$"--endpoints={_voter.Endpoint}", "--user=root:secret", "--dial-timeout=60s", "--command-timeout=60s", .. words]);

    private sealed class Members : Cluster.ClusterBase
    {
        public List<string> Urls { get; } = [];

        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse
            {
                Header = new ResponseHeader(),
                Members = { Urls.Select(url => new Member { ClientURLs = { url } }) },
            });
    }

    private sealed class Reports(ConcernKind? kind) : Contacts.ContactsBase
    {
        public override Task<ContactListResponse> ContactList(ContactListRequest request, ServerCallContext context) =>
            kind is { } found
                ? Task.FromResult(new ContactListResponse { Findings = { new Concern(found, 1, "its finding").ToFinding() } })
                : base.ContactList(request, context);
    }

    private sealed class LearnerLogins : Protocol.Auth.AuthBase
    {
        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context) =>
            throw new RpcException(new Status(StatusCode.FailedPrecondition, EtcdErrors.NotSupportedForLearner.Message));
    }

    private sealed class Statuses(bool isLearner) : Maintenance.MaintenanceBase
    {
        public override Task<AlarmResponse> Alarm(AlarmRequest request, ServerCallContext context) =>
            Task.FromResult(new AlarmResponse());

        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
            context.RequestHeaders.GetValue("token") == "token of root"
                ? Task.FromResult(new StatusResponse { Header = new(), IsLearner = isLearner, Notices = { Notice } })
                : throw new RpcException(new Status(StatusCode.InvalidArgument, EtcdErrors.UserNameEmpty.Message));
    }
}
