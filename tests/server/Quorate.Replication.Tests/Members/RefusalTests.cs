using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>A member that cannot take part safely ends, and says why and what helps.</summary>
public sealed class RefusalTests
{
    [Fact]
    public void A_request_of_an_unknown_kind_ends_the_member_at_every_start()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        ulong id = cluster[0].Running.NextRequestId();

        // Field 2000 with an empty message, behind the header with the request's id.
        byte[] header = [0x08, .. Varint(id)], entry = [0xa2, 0x06, (byte)header.Length, .. header, 0x82, 0x7d, 0x00];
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
    /// An operator replaces all members in place, one by one, on the same addresses: the first new ones meet old ones, and wait
    /// for the others.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_whose_peers_are_of_another_cluster_tells_so_and_waits(bool isRestart)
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
        string[] told = [.. first.Lines.Where(line =>
            line.Contains($"cluster ID mismatch: {cluster[0].PeerUrl} is of cluster {old:x}", StringComparison.Ordinal))];
        Assert.InRange(told.Length, 3, 10);
        Assert.Contains(isRestart ? "start it with the data directory"
            : "--initial-cluster-state=existing", told[0], StringComparison.Ordinal);

        Replace(cluster[1]);
        Replace(cluster[0]);
        cluster.Put(first, "key", "value");
        Assert.All(cluster.Machines, machine => Assert.Equal(first.Running.ClusterId, machine.Running.ClusterId));
    }

    private static void Replace(VirtualMember machine)
    {
        machine.Stop();
        machine.Adjust = options => options with { DataDirectory = "/other", InitialClusterToken = "another" };
        machine.Start();
    }

    private static byte[] Varint(ulong value)
    {
        var bytes = new List<byte>();
        for (; value >= 0x80; value >>= 7)
        {
            bytes.Add((byte)(value | 0x80));
        }

        return [.. bytes, (byte)value];
    }
}
