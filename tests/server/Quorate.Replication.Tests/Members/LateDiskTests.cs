using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Tests.Members;

/// <summary>A first start meets files that were not there, or not noticed, when it found its directory empty.</summary>
public sealed class LateDiskTests
{
    private readonly VirtualCluster _cluster = new("a");

    [Fact]
    public void A_first_start_does_not_overwrite_a_log_that_has_appeared()
    {
        MemberOptions options = _cluster[0].Options(joins: false);
        using var directory = new MemberDirectory(options, new(null), CancellationToken.None);
        directory.Prepare(hasLog: false);
        WriteAheadLog.Create(options.Files, options.LogDirectory, [1], false).Dispose();

        var refusal = Assert.Throws<BootstrapException>(() => directory.Create(new RemoteCluster(1, []), id: 1));

        Assert.StartsWith("a log has appeared", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("discarded", false)]
    [InlineData("discarded", true)]
    [InlineData("set-aside", false)]
    public void The_mark_of_an_earlier_deletion_does_not_apply_to_new_data(string mark, bool hasLog)
    {
        VirtualMember machine = _cluster[0];
        if (hasLog)
        {
            machine.Start();
            _cluster.Until(() => machine.Running.IsReady);
            machine.Stop();
        }

        IFileSystem files = machine.Disk.Mount();
        files.CreateDurableDirectory("/data/member");
        new MarkerFile(files, "/data/member", "spare").Write(mark);
        machine.Start();
        _cluster.Until(() => machine.Running.IsReady);
        _cluster.Put(machine, "key", "value");
        machine.Crash();

        SpareLearnerData.In(machine.Options(joins: false)).FinishDiscarding();

        machine.Start();
        _cluster.Until(() => machine.Running.IsReady);
        Assert.Equal("value", _cluster.Get(machine, "key"));
    }
}
