using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Outcome = Quorate.Protocol.Verdicts.DrainResponse.Types.Outcome;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class DrainCommandTests
{
    [Theory]
    [InlineData]
    [InlineData("--user=root:secret")]
    public async Task The_drain_of_the_only_voter_finds_its_successor_although_no_endpoint_leads_there(params string[] flags)
    {
        Host leaving = new("h1", needsLogin: flags.Length > 0), successor = new("h2", needsLogin: flags.Length > 0);
        await using FakeServer first = await leaving.StartAsync(), second = await successor.StartAsync();
        leaving.Successor = successor;

        (int code, string output, _) = await InProcessEtcdctl.RunAsync(
            [$"--endpoints={first.Endpoint}", .. flags, "member", "drain", "h1"]);

        Assert.Equal((0, "h1 has no seat, and can be destroyed\n"), (code, output));
    }

    /// <summary>A learner that is no replica can be removed between the listing and the leader's response.</summary>
    [Theory]
    [InlineData(true, 1, "")]
    [InlineData(false, 0, "r1 has no seat, and can be destroyed\n")]
    public async Task A_learner_is_drained_only_if_it_is_no_longer_listed(bool stays, int expected, string printed)
    {
        var voter = new Host("h1", needsLogin: false) { Learners = new(["r1"]), KeepsLearners = stays };
        await using FakeServer server = await voter.StartAsync();

        (int code, string output, string error) = await InProcessEtcdctl.RunAsync(
            [$"--endpoints={server.Endpoint}", "member", "drain", "r1", "--wait=1h"]);

        Assert.Equal((expected, printed), (code, output));
        Assert.Equal(stays, error.Contains("etcdctl member remove r1", StringComparison.Ordinal));
    }

    /// <summary>The only voter of a cluster. If it has a successor, it is gone after its first response to a drain.</summary>
    private sealed class Host(string name, bool needsLogin)
    {
        private bool _isGone;

        public Host? Successor { get; set; }

        public ConcurrentQueue<string> Learners { get; init; } = [];

        public bool KeepsLearners { get; init; }

        public string Url { get; private set; } = "";

        public async Task<FakeServer> StartAsync()
        {
            FakeServer server = await FakeServer.StartAsync(new Users(this), new Members(this), new Drains(this));
            Url = server.Endpoint;
            return server;
        }

        public AuthenticateResponse LogIn() => _isGone ? throw Refusal(EtcdErrors.ServerStopped) : new() { Token = name };

        public MemberListResponse List(ServerCallContext context)
        {
            Admit(context);
            return new()
            {
                Header = new() { ClusterId = 1 },
                Members =
                {
                    new Member { Name = name, ClientURLs = { Url } },
                    Learners.Select(learner => new Member { Name = learner, IsLearner = true }),
                },
            };
        }

        public DrainResponse Drain(ServerCallContext context)
        {
            Admit(context);
            _isGone = Successor is not null;
            if (!KeepsLearners)
            {
                Learners.Clear();
            }

            return Successor is null ? new() { Outcome = Outcome.Done }
                : new() { Outcome = Outcome.Moving, IsKnown = true, SpareUrls = { Successor.Url } };
        }

        private static RpcException Refusal(EtcdException error) => new(new Status(error.Code, error.Message));

        private void Admit(ServerCallContext context)
        {
            if (_isGone || (needsLogin && context.RequestHeaders.GetValue("token") != name))
            {
                throw Refusal(_isGone ? EtcdErrors.ServerStopped : EtcdErrors.InvalidAuthToken);
            }
        }
    }

    private sealed class Users(Host host) : Protocol.Auth.AuthBase
    {
        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context) =>
            Task.FromResult(host.LogIn());
    }

    private sealed class Members(Host host) : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(host.List(context));
    }

    private sealed class Drains(Host host) : Contacts.ContactsBase
    {
        public override Task<DrainResponse> Drain(DrainRequest request, ServerCallContext context) =>
            Task.FromResult(host.Drain(context));
    }
}
