using System.Diagnostics;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>A call learns of each phase of its write when it happens, so that waiting time goes to the right phase.</summary>
public sealed class WritePhaseTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    [Theory]
    [InlineData(true, "applier")]
    [InlineData(true, "log-writer")]
    [InlineData(false, "log-writer")]
    [InlineData(false, "applier")]
    public void A_write_reports_each_phase_when_it_reaches_it(bool atLeader, string slowLoop)
    {
        _cluster.Settle();
        VirtualMember machine = _cluster.Machines.First(each => each.Running.IsLeader == atLeader);
        var call = new Call();
        _ = machine.Running.ProposeAsync(Put(), call, CancellationToken.None).AsTask();

        Assert.Empty(call.Phases);
        _cluster.Machines.ForEach(each => each.MayRun = loop => loop != "log-writer");
        _cluster.Settle();
        Assert.Equal([WritePhase.Proposed], call.Phases);

        _cluster.Machines.ForEach(each => each.MayRun = loop => each != machine || loop != slowLoop);
        _cluster.Settle();
        long settled = Stopwatch.GetTimestamp();
        _cluster.RunFor(2 * machine.Running.Options.HeartbeatInterval);
        Assert.Equal([WritePhase.Proposed, WritePhase.Committed], call.Phases);

        machine.MayRun = null;
        _cluster.Settle();
        Assert.Equal([WritePhase.Proposed, WritePhase.Committed, WritePhase.Applied], call.Phases);
        Assert.InRange(call.Times[WritePhase.Committed], call.Times[WritePhase.Proposed], settled);
    }

    [Fact]
    public void A_read_without_a_quorum_ends_when_its_call_is_cancelled()
    {
        var call = new Call();
        _cluster[0].IsConnected = false;
        Task read = _cluster[0].Running.BeginReadBarrier(call, CancellationToken.None).AsTask();
        _cluster.Settle();
        Assert.False(read.IsCompleted);

        call.IsCancelled = true;
        _cluster.RunFor(2 * _cluster[0].Running.Options.HeartbeatInterval);
        Assert.True(read.IsCanceled);
    }

    private static InternalRaftRequest Put() => new() { Put = new PutRequest { Key = ByteString.CopyFromUtf8("k") } };

    private sealed class Call : IQueuedCall
    {
        public OrderedDictionary<WritePhase, long> Times { get; } = [];

        public List<WritePhase> Phases => [.. Times.Keys];

        public Account Account { get; } = new Accounts().Create();

        public bool IsCancelled { get; set; }

        public void Reached(WritePhase phase, long timestamp) => Times[phase] = timestamp;
    }
}
