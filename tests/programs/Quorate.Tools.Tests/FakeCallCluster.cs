using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Observing;

namespace Quorate.Tools.Tests;

/// <summary>Members m1, m2, … with fixed responses to "top" or "calls". One without a response acts like Go etcd.</summary>
internal sealed class FakeCallCluster : IAsyncDisposable
{
    private readonly List<FakeServer> _servers = [];
    private readonly MemberListResponse _list = new() { Header = new ResponseHeader() };

    public IMessage? LastRequest { get; private set; }

    /// <summary>Adds a member for each response. They share one URL, where each new connection leads to the next.</summary>
    public async Task AddAsync(params IMessage?[] responses)
    {
        int first = _list.Members.Count + 1;
        FakeServer server = await FakeServer.StartAsync(new Members(_list), new Records(this, first, responses));
        _servers.Add(server);
        _list.Members.AddRange(Enumerable.Range(first, responses.Length)
            .Select(id => new Member { ID = (ulong)id, Name = $"m{id}", ClientURLs = { server.Endpoint } }));
    }

    public Task AddGoMemberAsync() => AddAsync([null]);

    public async Task AddDeadMemberAsync()
    {
        await AddGoMemberAsync();
        await _servers[^1].DisposeAsync();
        _servers.RemoveAt(_servers.Count - 1);
    }

    public Task<(int Code, string Output, string Error)> TryAsync(string words) => InProcessEtcdctl.RunAsync(
        [$"--endpoints={_servers[0].Endpoint}", "--dial-timeout=1m", "--command-timeout=1m", .. words.Split(' ')],
        environment: ("TERM", "dumb"));

    public async Task<string> RunAsync(string words)
    {
        (int code, string output, string error) = await TryAsync(words);
        Assert.Equal((0, ""), (code, error));
        return output;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (FakeServer server in _servers)
        {
            await server.DisposeAsync();
        }
    }

    private sealed class Members(MemberListResponse list) : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(list);
    }

    private sealed class Records(FakeCallCluster cluster, int firstId, IMessage?[] responses) : Calls.CallsBase
    {
        private readonly ConcurrentDictionary<string, int> _connections = [];

        public override Task<CallListResponse> CallList(CallListRequest request, ServerCallContext context) =>
            Route(request, context) is (CallListResponse response, var header)
                ? Task.FromResult(new CallListResponse(response) { Header = header })
                : base.CallList(request, context);

        public override Task<CallLoadResponse> CallLoad(CallLoadRequest request, ServerCallContext context) =>
            Route(request, context) is (CallLoadResponse response, var header)
                ? Task.FromResult(new CallLoadResponse(response) { Header = header })
                : base.CallLoad(request, context);

        private (IMessage? Response, ResponseHeader Header) Route(IMessage request, ServerCallContext context)
        {
            cluster.LastRequest = request;
            int index = _connections.GetOrAdd(context.GetHttpContext().Connection.Id, _connections.Count % responses.Length);
            return (responses[index], new ResponseHeader { MemberId = (ulong)(firstId + index), Revision = 100 });
        }
    }
}
