using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>Tools compare the sizes right after a physical compaction, to decide whether to defragment (spec 02 §6).</summary>
public sealed class PhysicalCompactionTests
{
    private const int ValueSize = 100_000;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_size_in_use_has_fallen_when_a_physical_compaction_responds(bool repeatsRevision)
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        var member = cluster[0].Running;
        for (int version = 0; version < 20; version++)
        {
            cluster.Put(cluster[0], "key", new string('v', ValueSize));
        }

        cluster.RunFor(TimeSpan.FromSeconds(3));
        Task earlier = repeatsRevision ? Compact(isPhysical: false) : Task.CompletedTask;

        Task physical = Compact(isPhysical: true);
        cluster.Until(() => physical.IsCompleted);

        Assert.InRange(member.Backend.SizeInUse, ValueSize, 3 * ValueSize);
        Assert.Equal(member.Keyspace.Revision, member.Keyspace.CommittedCompaction);
        Assert.Equal(repeatsRevision ? EtcdErrors.Compacted.Message : null, physical.Exception?.InnerException?.Message);
        cluster.Wait(earlier);

        Task Compact(bool isPhysical) => member.ProposeAsync(
            new() { Compaction = new() { Revision = member.Keyspace.Revision, Physical = isPhysical } }, default).AsTask();
    }
}
