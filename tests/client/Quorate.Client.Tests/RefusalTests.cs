using Grpc.Core;
using Quorate.Protocol;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>Tests locks and elections against a member that rejects every key-value request.</summary>
public sealed class RefusalTests
{
    public static TheoryData<StatusCode, string> Refusals => new()
    {
        { StatusCode.Unavailable, EtcdErrors.NoLeader.Message },
        { StatusCode.ResourceExhausted, EtcdErrors.TooManyRequests.Message },
        { StatusCode.ResourceExhausted, EtcdErrors.LimitExceeded.Message },
        { StatusCode.Unavailable, EtcdErrors.MemberDiverged.Message },
    };

    [Theory]
    [MemberData(nameof(Refusals))]
    public async Task A_lock_key_stays_reusable_if_the_server_rejects_its_put(StatusCode code, string text)
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys(new Status(code, text)), new FakeLeases());
        await using var client = new EtcdClient(new EtcdClientOptions { Endpoints = [server.Endpoint], CallTimeout = null });
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        Assert.Equal(text, (await Assert.ThrowsAsync<EtcdException>(() => session.LockAsync("build"))).Message);
        Assert.Empty(session.Lease.RetiredKeys);
    }

    [Fact]
    public async Task A_campaign_without_a_quorum_logs_a_warning()
    {
        var keys = new Keys(new Status(StatusCode.Unavailable, EtcdErrors.NoLeader.Message));
        await using FakeServer server = await FakeServer.StartAsync(keys, new FakeLeases());
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(new EtcdClientOptions { Endpoints = [server.Endpoint], LoggerFactory = log });
        using var stop = new CancellationTokenSource();
        Task campaign = client.RunAsLeaderAsync("jobs", "me", (_, _) => Task.CompletedTask, cancellation: stop.Token);
        await Eventually.HoldsAsync(() =>
            log.Lines.Any(line => line.StartsWith("Warning: The campaign in the election jobs", StringComparison.Ordinal)));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => campaign);
    }

    private sealed class Keys(Status refusal) : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            throw new RpcException(refusal);

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) => throw new RpcException(refusal);
    }
}
