using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Tests;

/// <summary>Commands that run for long must leave a member that is cut off from its peers, even if it ends no stream.</summary>
[Collection("console")]
public sealed class CutOffMemberTests
{
    private const string Renewed = "lease 00000000000000ff keepalived with TTL(9)\n";

    private static RpcException Denied => new(new Status(StatusCode.PermissionDenied, "etcdserver: permission denied"));

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Lease_keep_alive_continues_at_another_member(int renewalsBeforeCut)
    {
        (int code, string output, string error) =
            await RunAsync(new Partition(renewalsBeforeCut), "lease", "keep-alive", "ff", "--command-timeout=1m");

        Assert.Equal((0, $"{(renewalsBeforeCut > 0 ? Renewed : "")}lease 00000000000000ff expired or revoked.\n"),
            (code, output));
        Assert.DoesNotContain("no member has renewed", error);
    }

    [Theory]
    [InlineData(0, "1s", "")]
    [InlineData(1, "1m", "lease 00000000000000ff keepalived with TTL(1)\n")]
    public async Task Lease_keep_alive_ends_when_no_member_renews(int renewalsBeforeCut, string timeout, string renewals)
    {
        await using FakeServer only = await FakeServer.StartAsync(new Leases(new Partition(renewalsBeforeCut) { Ttl = 1 }, 1));

        string[] flags = [$"--endpoints={only.Endpoint}", $"--command-timeout={timeout}", $"--dial-timeout={timeout}"];
        (int code, string output, string error) =
            await InProcessEtcdctl.RunAsync([.. flags, "lease", "keep-alive", "ff"]).WaitAsync(TimeSpan.FromSeconds(30));

        Assert.Equal((0, $"{renewals}lease 00000000000000ff expired or revoked.\n"), (code, output));
        Assert.Contains("no member has renewed", error);
    }

    [Fact]
    public async Task Lease_keep_alive_fails_when_the_user_loses_the_permission()
    {
        (int code, string output, string error) = await RunAsync(new Partition(1) { Denies = true }, "lease", "keep-alive", "ff");

        Assert.Equal((2, Renewed), (code, output));
        Assert.Contains("Error: etcdserver: permission denied", error);
    }

    [Fact]
    public async Task Elect_listens_at_another_member()
    {
        var partition = new Partition(1);
        (int code, string output, string error) = await RunAsync(partition, "elect", "-l", "chair");

        // The successor comes from the watch. Each read continues at the last revision that was seen.
        Assert.Equal([1, 9], partition.Reads);
        Assert.Equal((1, "chair/1\nold\nchair/2\nnew\nchair/2\nproclaimed\nchair/3\nwaiting\n"), (code, output));
        Assert.EndsWith("Error: elect: observer lost\n", error);
    }

    private static async Task<(int, string, string)> RunAsync(Partition partition, params string[] words)
    {
        await using FakeServer first = await StartAsync(1), second = await StartAsync(2);
        return await InProcessEtcdctl.RunAsync([$"--endpoints={first.Endpoint},{second.Endpoint}", .. words])
            .WaitAsync(TimeSpan.FromMinutes(1));

        Task<FakeServer> StartAsync(int member) => FakeServer.StartAsync(new Leases(partition, member),
            new Keys(partition, member), new Watches(partition, member), new SilentElection(),
            new LeaderHealth(() => !partition.IsCutOff(member)));
    }

    private static KeyValue Pair(string key, string value) =>
        new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };

    /// <summary>Cuts off the member that gets the first request, after it has served a number of them.</summary>
    private sealed class Partition(int served)
    {
        private int _victim;
        private int _requests;

        public bool Denies { get; init; }

        public long Ttl { get; init; } = 9;

        /// <summary>The revisions of the reads that the other member has received.</summary>
        public List<long> Reads { get; } = [];

        public bool IsVictim(int member) => member == _victim;

        public bool IsCutOff(int member) => IsVictim(member) && _requests > served;

        public bool TryServe(int member)
        {
            Interlocked.CompareExchange(ref _victim, member, 0);
            Interlocked.Increment(ref _requests);
            return !IsCutOff(member);
        }
    }

    /// <summary>Only the other member knows that the lease has ended.</summary>
    private sealed class Leases(Partition partition, int member) : Lease.LeaseBase
    {
        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext())
            {
                if (partition.TryServe(member))
                {
                    long ttl = partition.IsVictim(member) ? partition.Ttl : 0;
                    await responseStream.WriteAsync(
                        ttl == 0 && partition.Denies ? throw Denied : new() { Header = new(), ID = 255, TTL = ttl });
                }
            }
        }
    }

    /// <summary>Only the other member knows the new leader. It refuses a second read, which ends the command.</summary>
    private sealed class Keys(Partition partition, int member) : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            KeyValue leader = partition.TryServe(member) switch
            {
                false => throw LeaderHealth.NoLeader,
                _ when partition.IsVictim(member) => Pair("chair/1", "old"),
                _ => Read(request.Revision),
            };
            return Task.FromResult(new RangeResponse { Header = new() { Revision = 1 }, Kvs = { leader } });
        }

        private KeyValue Read(long revision)
        {
            partition.Reads.Add(revision);
            return partition.Reads.Count == 1 ? Pair("chair/2", "new") : throw Denied;
        }
    }

    private sealed class Watches(Partition partition, int member) : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            await responseStream.WriteAsync(new() { Header = new(), Created = true });
            if (!partition.TryServe(member))
            {
                throw LeaderHealth.NoLeader;
            }

            Event[] events =
            [
                new() { Kv = Pair("chair/3", "waiting") },
                new() { Kv = Pair("chair/2", "proclaimed") },
                new() { Kv = new(Pair("chair/2", "")) { ModRevision = 9 }, Type = Event.Types.EventType.Delete },
            ];
            await responseStream.WriteAsync(new() { Header = new(), Events = { events } });
        }
    }

    private sealed class SilentElection : Election.ElectionBase
    {
        public override Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream,
            ServerCallContext context) => Task.Delay(Timeout.Infinite, context.CancellationToken);
    }
}
