using Quorate.Replication.Tests.Members;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api;

public sealed class DeletionSpaceTests
{
    [Fact]
    public void Only_a_full_disk_refuses_a_deletion_and_only_one_whose_tombstones_do_not_fit()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember machine = cluster[0];
        cluster.Put(machine, "1", "the first key is short");
        for (int key = 10; key < 50; key++)
        {
            cluster.Put(machine, $"{key}{new string('k', 50_000)}", "");
        }

        Assert.Null(RefusalUpTo("5"));
        machine.Disk.Capacity = machine.Disk.Used + 1_200_000;
        machine.Running.Options.Disk!.Update(size: 0, freePages: 0);

        Assert.Equal((EtcdErrorKind.NoSpace, null), (RefusalUpTo("5"), RefusalUpTo("3")));
        Assert.Equal(EtcdErrorKind.NoSpace, RefusalUpTo("2"));

        EtcdErrorKind? RefusalUpTo(string end) => ((EtcdException?)Record.Exception(() => DeletionSpace.Check(machine.Running,
            new() { DeleteRange = new() { Key = Calls.Bytes("1"), RangeEnd = Calls.Bytes(end) } })))?.Kind;
    }
}
