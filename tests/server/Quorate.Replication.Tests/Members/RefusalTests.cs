using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Replication.Health;

namespace Quorate.Replication.Tests.Members;

/// <summary>A member that cannot safely take part in the cluster stops or waits, and reports the cause and the remedy.</summary>
public sealed class RefusalTests
{
    [Fact]
    public void A_Raft_entry_with_an_unknown_request_type_stops_the_member_even_after_a_restart()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        ulong id = cluster[0].Running.NextRequestId();

        // Build a request of an unknown type: a normal header, followed by an empty message in the undefined protobuf field 2000.
        byte[] entry = [.. new InternalRaftRequest { Header = new RequestHeader { ID = id } }.ToByteArray(), 0x82, 0x7d, 0x00];
        _ = cluster[0].Running.ProposeRaw(id, entry, CancellationToken.None).AsTask();
        for (int start = 0; start < 2; start++)
        {
            cluster.Until(() => cluster[0].Running.Stopped.IsCompleted);
            Assert.Contains("a kind that this version does not know", cluster.Wait(cluster[0].Running.Stopped),
                StringComparison.Ordinal);
            Assert.IsType<MemberFailedException>(cluster[0].Running.Failure);
            cluster[0].Start();
        }
    }

    /// <summary>
    /// An operator replaces the members of an old cluster, one at a time, with members of a new cluster at the same addresses.
    /// The first new member reaches only old members, and must wait for the other new members.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_waits_instead_of_stopping_if_its_peers_have_another_cluster_id(bool isRestart)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong old = cluster[0].Running.ClusterId;
        VirtualMember first = cluster[2];
        Replace(first);
        if (isRestart)
        {
            first.Crash();
            first.Start();
        }

        cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.False(first.Running.Stopped.IsCompleted);
        string[] mismatches = [.. first.Lines.Where(line =>
            line.Contains($"cluster ID mismatch: {cluster[0].PeerUrl} is of cluster {old:x}", StringComparison.Ordinal))];
        Assert.InRange(mismatches.Length, 3, 10);
        Assert.Contains("has run in that cluster. To return to it, correct --data-dir", mismatches[0], StringComparison.Ordinal);
        Assert.DoesNotContain("member remove", mismatches[0], StringComparison.Ordinal);

        Replace(cluster[1]);
        Replace(cluster[0]);
        cluster.Put(first, "key", "value");
        Assert.All(cluster.Machines, machine => Assert.Equal(first.Running.ClusterId, machine.Running.ClusterId));
    }

    [Fact]
    public void A_member_whose_handshakes_fail_names_the_certificate_flags()
    {
        var cluster = new VirtualCluster("a", "b");
        cluster[0].FailsInTls = true;
        cluster[0].Start();
        cluster.RunFor(TimeSpan.FromSeconds(20));

        string advice = cluster[0].Lines.Last(line => line.Contains("reaches no majority", StringComparison.Ordinal));
        Assert.Contains("--peer-trusted-ca-file", advice, StringComparison.Ordinal);
    }

    private static void Replace(VirtualMember machine)
    {
        machine.Stop();
        machine.Adjust = options => options with { DataDirectory = "/other", InitialClusterToken = "another" };
        machine.Start();
    }
}
