using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Etcdctl;
using Quorate.Protocol;
using Quorate.Protocol.Locks;
using Lock = Quorate.Protocol.Locks.Lock;
using Status = Grpc.Core.Status;

namespace Quorate.Tools.Tests;

/// <summary>What "etcdctl lock" sends when a member fails.</summary>
[Collection("console")]
public sealed class LockCommandTests
{
    private static RpcException NoAnswer => new(new Status(StatusCode.Unavailable, "etcdserver: request timed out"));

    /// <summary>
    /// Retrying a call to etcd's Lock service would be unsafe: the member that received the first call could later delete the
    /// lock key that the retry created.
    /// </summary>
    [Fact]
    public async Task Etcdctl_lock_creates_the_lock_key_with_a_retried_transaction_instead_of_calling_the_Lock_service()
    {
        (Keys keys, Locks locks) = (new(), new());
        await using FakeServer server = await FakeServer.StartAsync(keys, locks, new Leases());
        string[] command = OperatingSystem.IsWindows()
            ? ["cmd", "/c", "if not %ETCD_LOCK_KEY%-%ETCD_LOCK_REV%==door/ff-9 exit 1"]
            : ["sh", "-c", "test $ETCD_LOCK_KEY,$ETCD_LOCK_REV = door/ff,9"];
        string[] words = [$"--endpoints={server.Endpoint}", "lock", "door", "--", .. command];
        int code = await CtlProgram.RunAsync(words, InProcessEtcdctl.WithPatience(words, ("ETCD_LOCK_REV", "1")))
            .WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal((0, 0, "door/ff"), (code, locks.Calls, keys.Deleted));
        Assert.Equal(["door/ff", "door/ff"], keys.Transactions.Select(put => Assert.Single(put.Compare).Key.ToStringUtf8()));
    }

    /// <summary>Also checks that --ttl=0 requests a TTL of one minute.</summary>
    [Fact]
    public async Task Etcdctl_lock_retries_a_lease_grant_that_timed_out()
    {
        var leases = new Leases { FailsOnce = true };
        await using FakeServer server = await FakeServer.StartAsync(new Keys(), leases);
        string[] words =
            [$"--endpoints={server.Endpoint}", "lock", "--ttl=0", "door", OperatingSystem.IsWindows() ? "hostname" : "true"];
        int code = await CtlProgram.RunAsync(words, InProcessEtcdctl.WithPatience(words)).WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal(0, code);
        Assert.Equal([60, 60], leases.AskedTtls);
    }

    [Fact]
    [NotOnWindows]
    public async Task A_command_is_ended_if_no_member_renews_its_lease()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys(), new Outage(() => { }));

        (int code, _, _) = await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "lock", "door", "sleep", "60"]);

        Assert.NotEqual(0, code);
    }

    [Fact]
    [NotOnWindows]
    public async Task Without_kill_on_loss_a_command_succeeds_if_its_key_outlasts_an_outage_that_is_longer_than_the_TTL()
    {
        // On a busy machine, the lease can end before the lock is acquired. The command then never begins, and gets a longer one.
        for (int ttl = 1; ; ttl *= 2)
        {
            string running = Path.GetTempFileName();
            await using FakeServer server = await FakeServer.StartAsync(new Keys(), new Outage(() => File.Delete(running), ttl));

            (int code, _, _) = await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "lock", "--kill-on-loss=false",
                "door", "--", "sh", "-c",
                """: > "$0.began"; for _ in $(seq 900); do [ -e "$0" ] || exit 0; sleep 0.1; done; exit 9""", running]);

            bool hasBegun = File.Exists($"{running}.began");
            File.Delete($"{running}.began");
            File.Delete(running);
            if (hasBegun || ttl == 16)
            {
                Assert.Equal(0, code);
                return;
            }
        }
    }

    [Fact]
    public async Task A_command_succeeds_and_releases_its_lock_after_an_outage()
    {
        var keys = new Keys { FailingDeletes = 5 };
        await using FakeServer server = await FakeServer.StartAsync(keys, new Leases());

        (int code, _, _) = await InProcessEtcdctl.RunAsync(
            [$"--endpoints={server.Endpoint}", "lock", "door", OperatingSystem.IsWindows() ? "hostname" : "true"]);

        Assert.Equal((0, "door/ff"), (code, keys.Deleted));
    }

    [Theory]
    [InlineData("--wait=0", 2)]
    [InlineData("--wait=100ms", 2)]
    [InlineData("--wait=-1s", 128)]
    public async Task With_wait_a_cluster_that_cannot_be_reached_is_not_taken_for_a_held_lock(string flag, int expected)
    {
        await using FakeServer server = await FakeServer.StartAsync();
        await using var relay = new Relay(server.Endpoint);
        relay.Cut();

        (int code, _, _) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={relay.Endpoint}", "lock", flag, "--command-timeout=100ms", "door"]);

        Assert.Equal(expected, code);
    }

    /// <summary>Grants a lease and never renews it. Reports an attempt that comes after twice its TTL.</summary>
    private sealed class Outage(Action outlasted, int ttl = 1) : Lease.LeaseBase
    {
        private long _granted;

        public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
        {
            _granted = Environment.TickCount64;
            return Task.FromResult(new LeaseGrantResponse { ID = 255, TTL = ttl });
        }

        public override Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            if (Environment.TickCount64 - _granted > 2000 * ttl)
            {
                outlasted();
            }

            throw NoAnswer;
        }
    }

    private sealed class Keys : KV.KVBase
    {
        public ConcurrentQueue<TxnRequest> Transactions { get; } = [];

        public int FailingDeletes { get; set; }

        public string? Deleted { get; private set; }

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            Transactions.Enqueue(request);
            return Transactions.Count == 1 ? throw NoAnswer : Task.FromResult(new TxnResponse
            {
                Header = new ResponseHeader { Revision = 9 },
                Succeeded = true,
                Responses = { new ResponseOp { ResponsePut = new() }, new ResponseOp { ResponseRange = new() { Count = 1 } } },
            });
        }

        public override Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
        {
            Deleted = FailingDeletes-- > 0 ? throw NoAnswer : request.Key.ToStringUtf8();
            return Task.FromResult(new DeleteRangeResponse { Deleted = 1 });
        }
    }

    private sealed class Locks : Lock.LockBase
    {
        public int Calls { get; private set; }

        public override Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
        {
            Calls++;
            throw NoAnswer;
        }
    }

    private sealed class Leases : Lease.LeaseBase
    {
        public bool FailsOnce { get; init; }

        public ConcurrentQueue<long> AskedTtls { get; } = [];

        public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
        {
            AskedTtls.Enqueue(request.TTL);
            return FailsOnce && AskedTtls.Count == 1
                ? throw NoAnswer
                : Task.FromResult(new LeaseGrantResponse { ID = 255, TTL = 3600 });
        }
    }
}
