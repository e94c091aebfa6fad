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
    public async Task A_session_may_use_a_lock_key_again_after_the_server_rejected_the_put_of_that_key(
        StatusCode code, string text)
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys(new Status(code, text)), new FakeLeases());
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], CallTimeout = null });
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        Assert.Equal(text, (await Assert.ThrowsAsync<EtcdException>(() => session.LockAsync("build"))).Detail);
        Assert.Empty(session.Lease.RetiredKeys);
    }

    [Fact]
    public async Task RunAsLeader_logs_a_warning_while_the_cluster_has_no_Raft_leader()
    {
        var keys = new Keys(new Status(StatusCode.Unavailable, EtcdErrors.NoLeader.Message));
        await using FakeServer server = await FakeServer.StartAsync(keys, new FakeLeases());
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], LoggerFactory = log });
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
