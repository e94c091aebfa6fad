using Quorate.Protocol;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Tests.Members;

/// <summary>The quota limits the size of the data. The database file may grow to twice the quota.</summary>
public sealed class QuotaTests
{
    [Fact]
    public void The_database_file_may_grow_to_twice_the_quota_while_read_transactions_are_open()
    {
        const int Quota = 1_000_000;
        var cluster = new VirtualCluster("a");
        VirtualMember machine = cluster[0];
        machine.Adjust = options => options with { QuotaBackendBytes = Quota };
        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        List<BoltReadTransaction> copies = [];
        EtcdException error = Assert.Throws<EtcdException>(() =>
        {
            for (int count = 0; count < 30; count++)
            {
                cluster.Put(machine, "key", new string('v', 100_000));
                var compaction = new CompactionRequest { Revision = machine.Running.Keyspace.Revision };
                cluster.Wait(machine.Running.ProposeAsync(new() { Compaction = compaction }, CancellationToken.None).AsTask());
                cluster.RunFor(TimeSpan.FromSeconds(1));
                copies.Add(machine.Running.Backend.BeginCopy());
            }
        });

        Assert.Equal(EtcdErrors.NoSpace.Message, error.Message);
        Assert.InRange(machine.Running.Backend.Size, 1.75 * Quota, 2.5 * Quota);
        copies.ForEach(copy => copy.Dispose());
    }
}
