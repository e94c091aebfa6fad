using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>Tests a member that lets requests with the first token wait, as Go etcd does after a restore.</summary>
public sealed class TokenStallTests : IAsyncLifetime
{
    private const string FirstToken = "abc.1";

    private readonly FakeTimeProvider _time = new();
    private readonly Logins _logins = new();
    private readonly Keys _keys = new();
    private FakeServer _server = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(_logins, _keys, new Watches());
        _client = new EtcdClient(
            Patient.Options with { Endpoints = [_server.Endpoint], User = "app", TimeProvider = _time, CallTimeout = null });
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Theory]
    [InlineData("read")]
    [InlineData("shared stream")]
    [InlineData("own stream")]
    public async Task A_request_whose_token_stalls_succeeds_after_one_new_login(string kind)
    {
        using var reader = new WatchReader(_client, EtcdClient.ToRequest("k", new()), default) { ReportsCreation = true };
        Task request = kind switch
        {
            "read" => _client.GetAsync("k"),
            "shared stream" => _client.StartWatchAsync("k"),
            _ => reader.ReadAsync(),
        };

        await AdvanceUntilAsync(() => request.IsCompleted);

        await request;
        Assert.Equal(2, _logins.Count);
    }

    /// <param name="answers">Whether the member answers all probes, or none, as while it defragments.</param>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_request_that_is_merely_slow_causes_no_login(bool answers)
    {
        _keys.AnswersProbes = answers;
        _ = _client.GetAsync("k");

        // A second probe shows that the first check has ended.
        await AdvanceUntilAsync(() => _keys.Probes >= 2);

        Assert.Equal((1, FirstToken), (_logins.Count, _client.Connection.Token));
    }

    private static Task StallAsync(ServerCallContext call) => call.RequestHeaders.GetValue("token") == FirstToken
        ? Task.Delay(Timeout.Infinite, call.CancellationToken) : Task.CompletedTask;

    private Task AdvanceUntilAsync(Func<bool> isDone) => Eventually.HoldsAsync(() =>
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        return isDone();
    });

    private sealed class Logins : Protocol.Auth.AuthBase
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context) =>
            Task.FromResult(new AuthenticateResponse { Token = $"abc.{Interlocked.Increment(ref _count)}" });
    }

    private sealed class Keys : KV.KVBase
    {
        private int _probes;

        /// <summary>Null to answer all but those with the first token.</summary>
        public bool? AnswersProbes { get; set; }

        public int Probes => Volatile.Read(ref _probes);

        public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            await StallAsync(context);
            return new RangeResponse { Header = new() { Revision = 1 } };
        }

        /// <summary>Reports the deadline at once, so that the test need not wait for it.</summary>
        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            bool hasFirstToken = context.RequestHeaders.GetValue("token") == FirstToken;
            Interlocked.Add(ref _probes, hasFirstToken ? 1 : 0);
            return (AnswersProbes ?? !hasFirstToken) ? Task.FromResult(new TxnResponse())
                : Task.FromException<TxnResponse>(new RpcException(new Status(StatusCode.DeadlineExceeded, "")));
        }
    }

    private sealed class Watches : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
            ServerCallContext context)
        {
            await StallAsync(context);
            await foreach (WatchRequest request in requests.ReadAllAsync(context.CancellationToken))
            {
                if (request.CreateRequest is { } create)
                {
                    await responses.WriteAsync(
                        new() { Header = new() { Revision = 1 }, Created = true, WatchId = create.WatchId });
                }
            }
        }
    }
}
