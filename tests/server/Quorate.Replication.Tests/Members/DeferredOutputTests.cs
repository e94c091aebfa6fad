using Quorate.Fairness;

namespace Quorate.Replication.Tests.Members;

/// <summary>A connection is silent while its output is deferred, so no loop may defer it until its queue is empty.</summary>
public sealed class DeferredOutputTests
{
    [Fact]
    public void An_applier_that_lags_sends_what_an_entry_has_deferred_before_it_applies_the_next()
    {
        var cluster = new VirtualCluster("a");
        VirtualMember machine = cluster[0];
        machine.Start();
        cluster.Until(() => machine.Running.IsLeader);
        cluster.Put(machine, "key", "value");
        machine.MayRun = loop => loop != "applier";
        for (int put = 0; put < 3; put++)
        {
            _ = cluster.Propose(machine, "key", "value");
            cluster.RunFor(TimeSpan.FromMilliseconds(10));
        }

        List<string> order = [];
        machine.Running.Keyspace.Changed += (_, _) =>
        {
            order.Add("applied");
            DeferredActionBatch.Do(() => order.Add("sent"));
        };
        DeferredActionBatch.Begin();
        machine.Running.Step(loop => loop == "applier");
        DeferredActionBatch.End();

        Assert.Equal(["applied", "sent", "applied", "sent", "applied", "sent"], order);
    }
}
