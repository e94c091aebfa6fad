using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Crashes a member during its first start, at each disk operation in turn. After a restart, the member must serve writes.
/// </summary>
public sealed class FirstStartResumerTests
{
    [Theory]
    [InlineData(CrashLoss.None)]
    [InlineData(CrashLoss.All)]
    [InlineData(CrashLoss.AnySector)]
    internal void A_single_member_recovers_from_a_crash_during_its_first_start(CrashLoss loss) =>
        Interrupt(loss, _ => new VirtualCluster("a"), joins: false);

    [Theory]
    [InlineData(CrashLoss.None)]
    [InlineData(CrashLoss.AnySector)]
    internal void A_joining_member_recovers_from_a_crash_during_its_first_start(CrashLoss loss) => Interrupt(loss, _ =>
    {
        VirtualCluster cluster = VirtualCluster.Started("b");
        VirtualMember joiner = cluster.AddMachine("a");
        cluster.Wait(cluster[0].Running.AddMemberAsync([joiner.PeerUrl], isLearner: false, CancellationToken.None));
        cluster.Machines.Reverse();
        return cluster;
    }, joins: true);

    private static void Interrupt(CrashLoss loss, Func<int, VirtualCluster> prepare, bool joins)
    {
        bool isInterrupted = true;
        for (int operations = 0; isInterrupted; operations++)
        {
            VirtualCluster cluster = prepare(operations);
            VirtualMember machine = cluster[0];
            machine.Disk.CrashAfter(operations);
            try
            {
                machine.Start(joins);
                cluster.Until(() => machine.Running.IsReady || machine.Running.Failure is not null);
                isInterrupted = machine.Running.Failure is not null;
                machine.Running.Crash();
            }
            catch (Exception error) when (IsCrash(error))
            {
                // The simulated crash happened inside Start, which is one of the cases under test.
            }

            machine.Disk.CrashAfter(long.MaxValue);
            machine.Forget();
            machine.Disk.Crash(loss);
            machine.Start(joins);
            cluster.Until(() => machine.Running.IsReady);
            cluster.Put(machine, "key", "value");
        }
    }

    private static bool IsCrash(Exception error) => error is SimulatedCrashException
        || (error.InnerException is { } inner && IsCrash(inner));
}
