using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>Quorate cannot store the data of etcd's v2 API, and must not discard it without the operator's consent.</summary>
public sealed class V2DataDetectorTests
{
    private const string Refusal = "illegal v2store content";

    [Theory]
    [InlineData("""{"0":{"Children":{"members":{}}},"1":{"Children":{}}}""", false)]
    [InlineData("""{"1":{"Children":{"key":{"Children":null}}}}""", true)]
    [InlineData("""{"2":{"Children":{"users":{"Children":{}},"enabled":{"Children":null}}}}""", false)]
    [InlineData("""{"2":{"Children":{"users":{"Children":{"root":{}}}}}}""", true)]
    public void V2Keys_AreIn_detects_keys_and_users_of_the_v2_store_in_a_Raft_snapshot(
        string children, bool areFound) => Assert.Equal(areFound, V2DataDetector.AreIn(
        new Snapshot(new SnapshotMetadata(1, 1, ConfState.Empty),
            Encoding.UTF8.GetBytes($$$"""{"Root":{"Children":{{{children}}} }}"""))));

    /// <summary>Also checks that the member can restart with the ignored v2 write in its Raft log.</summary>
    [Theory]
    [InlineData("PUT", "/1/key", true)]
    [InlineData("POST", "/1/queue", true)]
    [InlineData("PUT", "/2/users/root", true)]
    [InlineData("QGET", "", false)]
    [InlineData("DELETE", "/1/key", false)]
    public void A_running_member_logs_that_it_ignored_a_v2_API_write(
        string method, string path, bool isWrite)
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember machine = cluster[0];
        Propose(cluster, method, path);
        cluster.Put(machine, "key", "value");
        Assert.Equal(isWrite, machine.Lines.Exists(line => line.Contains("write of the v2 API", StringComparison.Ordinal)));
        machine.Stop();
        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        machine.Stop();

        if (isWrite)
        {
            // This marker file records that Quorate ignored a v2 write. Without it, the directory looks as if Go etcd wrote it.
            machine.Disk.Mount().Delete("/data/member/v2-ignored");
            string error = Assert.Throws<BootstrapException>(() => machine.Start()).Message;
            Assert.StartsWith(Refusal, error, StringComparison.Ordinal);
            machine.Adjust = options => options with { DropsV2Keys = true };
        }

        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        Assert.Equal("value", VirtualCluster.Peek(machine, "key"));
    }

    [Fact]
    public void A_joining_member_stops_if_the_Raft_log_contains_a_v2_API_write()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        Propose(cluster, "PUT", "/1/key");
        VirtualMember joiner = cluster.AddMachine("b");
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([joiner.PeerUrl], isLearner: true, CancellationToken.None));

        joiner.Start(joins: true);

        cluster.Until(() => joiner.Running.Stopped.IsCompleted || joiner.Running.IsReady);
        Assert.Contains(Refusal, $"{joiner.Running.Failure}", StringComparison.Ordinal);
    }

    [Fact]
    public void A_joining_member_stops_if_it_receives_a_snapshot_with_v2_keys()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        cluster[0].Stop();
        cluster[0].Start();
        cluster.Until(() => cluster[0].Running.IsReady);
        VirtualMember joiner = cluster.AddMachine("b");
        joiner.AdjustSnapshot = WithKey;
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([joiner.PeerUrl], isLearner: true, CancellationToken.None));

        joiner.Start(joins: true);

        cluster.Until(() => joiner.Running.Stopped.IsCompleted || joiner.Running.IsReady);
        Assert.Contains($"{Refusal}: the leader's snapshot", $"{joiner.Running.Failure}", StringComparison.Ordinal);
    }

    /// <summary>Also checks that the member can restart from the snapshot that contains the v2 keys.</summary>
    [Fact]
    public void A_lagging_member_logs_that_it_ignored_the_v2_keys_in_a_received_snapshot()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.Adjust = options => options with { SnapshotCount = 50, SnapshotCatchUpEntries = 10 };
            machine.Start();
        }

        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        VirtualMember follower = cluster.Machines.First(machine => machine != cluster.Leader);
        follower.AdjustSnapshot = WithKey;
        follower.Stop();
        for (int count = 1; count <= 300; count++)
        {
            cluster.Put(cluster.Leader, "key", $"{count}");
        }

        cluster.RunFor(TimeSpan.FromSeconds(1));
        follower.Start();
        cluster.Until(() => VirtualCluster.Peek(follower, "key") == "300");
        Assert.Contains(follower.Lines, line => line.Contains("write of the v2 API", StringComparison.Ordinal));

        follower.Crash();
        follower.Start();
        cluster.Until(() => follower.Running.IsReady);
    }

    private static Snapshot WithKey(Snapshot snapshot)
    {
        JsonNode document = JsonNode.Parse(snapshot.Data.Span)!;
        document["Root"]!["Children"]!["1"] = JsonNode.Parse("""{"Children":{"key":{}}}""");
        return new Snapshot(snapshot.Metadata, Encoding.UTF8.GetBytes(document.ToJsonString()));
    }

    /// <summary>Proposes a v2 API request with a value that is not valid UTF-8, which the v2 API allows.</summary>
    private static void Propose(VirtualCluster cluster, string method, string path)
    {
        ulong id = cluster[0].Running.NextRequestId();
        byte[] entry = [.. new Request { ID = id, Method = method, Path = path }.ToByteArray(), 0x22, 1, 0xff];
        cluster.Wait(cluster[0].Running.ProposeRaw(id, entry, CancellationToken.None).AsTask());
    }
}
