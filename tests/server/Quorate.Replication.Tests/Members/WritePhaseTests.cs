using System.Diagnostics;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>A call learns of each phase of its write when it happens, so that waiting time goes to the right phase.</summary>
public sealed class WritePhaseTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    [Theory]
    [InlineData(true, true, "applier")]
    [InlineData(true, false, "log-writer")]
    [InlineData(false, true, "log-writer")]
    [InlineData(false, false, "applier")]
    public void A_write_reports_each_phase_when_it_reaches_it(bool atLeader, bool hasCallback, string slowLoop)
    {
        _cluster.Settle();
        VirtualMember machine = _cluster.Machines.First(each => each.Running.IsLeader == atLeader);
        var call = new Call();
        var put = new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8("k") } };
        if (hasCallback)
        {
            ((IMember)machine.Running).Propose(put, call, CancellationToken.None);
        }
        else
        {
            _ = ((IMember)machine.Running).ProposeAsync(put, call, CancellationToken.None).AsTask();
        }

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

    private sealed class Call : ICall, IProposalCallback
    {
        public OrderedDictionary<WritePhase, long> Times { get; } = [];

        public List<WritePhase> Phases => [.. Times.Keys];

        public Account Account { get; } = new Accounts().Create();

        public bool IsCancelled => false;

        public void Reached(WritePhase phase, long timestamp) => Times[phase] = timestamp;

        public void Done(object? response, Exception? error) => Assert.Contains(WritePhase.Applied, Phases);
    }
}
