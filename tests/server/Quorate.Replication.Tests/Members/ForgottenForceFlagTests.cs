using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Tests.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Members;

/// <summary>--force-new-cluster stays in the settings of the first member, while its cluster grows.</summary>
public sealed class ForgottenForceFlagTests
{
    private const string Marker = "/data/member/forced";

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a");

    private VirtualMember First => _cluster[0];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_next_start_is_refused_and_the_member_returns_without_the_flag(bool usesJoin)
    {
        Restart(forces: true);
        Grow();
        First.Stop();
        _cluster.Until(() => _cluster.RunningMachines.Any(machine => machine.Running.IsLeader));
        _cluster.Put(_cluster.Leader, "key", "acknowledged");
        _cluster.Machines[1..].ForEach(machine => machine.Crash());

        BootstrapException refusal =
            Assert.Throws<BootstrapException>(usesJoin ? () => new JoiningCluster(_cluster).Join(First) : () => First.Start());

        Assert.Equal(StartRefusals.SpentFlag, refusal.Message);
        Assert.Contains($"delete {Marker}", refusal.Advice, StringComparison.Ordinal);
        _cluster.Machines[1..].ForEach(machine => machine.Start());
        Restart(forces: false);
        Assert.Equal((3, "acknowledged"), (First.Running.Cluster.Voters.Length, _cluster.Get(First, "key")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_start_without_the_flag_or_the_deletion_of_the_marker_arms_it_again(bool deletes)
    {
        Restart(forces: true);
        Grow();
        if (deletes)
        {
            First.Running.Options.Files.Delete(Marker);
        }
        else
        {
            Restart(forces: false);
        }

        Restart(forces: true);

        Assert.Single(First.Running.Cluster.Members);
    }

    [Fact]
    public void A_member_that_had_the_flag_since_it_was_empty_is_refused_too()
    {
        Grow(forces: true);
        _cluster[2].Stop();

        Assert.Equal(StartRefusals.SpentFlag, Assert.Throws<BootstrapException>(() => _cluster[2].Start()).Message);
    }

    [Fact]
    public void Status_warns_only_while_the_member_has_the_flag_and_a_peer()
    {
        Restart(forces: true);
        Assert.False(Warns());
        Grow();
        Assert.True(Warns());
        Restart(forces: false);
        Assert.False(Warns());

        bool Warns()
        {
            _cluster.RunFor(TimeSpan.FromSeconds(3));
            return First.Running.Verdict.Concerns.Any(each => each.Text.Contains("runs with --force-new-cluster"));
        }
    }

    [Theory]
    [InlineData(CrashLoss.All)]
    [InlineData(CrashLoss.None)]
    [InlineData(CrashLoss.LastSector)]
    internal void After_a_crash_at_any_step_of_the_recovery_the_flag_still_makes_a_cluster_of_one(CrashLoss loss)
    {
        Grow();
        _cluster.Put(First, "key", "kept");
        _cluster.Machines.ForEach(machine => machine.Crash());
        List<SimulatedDisk> crashes = [];
        SimulatedDisk disk = First.Disk;
        disk.Operating = _ => crashes.Add(disk.Copy(crashes.Count));
        Restart(forces: true);
        disk.Operating = null;
        First.Crash();

        Assert.NotEmpty(crashes);
        foreach (SimulatedDisk crashed in crashes)
        {
            (First.Disk = crashed).Crash(loss);
            Restart(forces: true);
            Assert.Equal((1, "kept"), (First.Running.Cluster.Members.Count, _cluster.Get(First, "key")));
            First.Crash();
        }
    }

    [Fact]
    public void A_start_without_the_flag_that_cannot_open_the_data_does_not_arm_it()
    {
        Restart(forces: true);
        Grow();
        IFileSystem files = First.Running.Options.Files;
        string log = First.Running.Options.LogDirectory;
        First.Stop();
        files.Move(log, $"{log}.away");
        Assert.Throws<BootstrapException>(() => Restart(forces: false));
        files.Move($"{log}.away", log);

        Assert.Equal(StartRefusals.SpentFlag, Assert.Throws<BootstrapException>(() => Restart(forces: true)).Message);
    }

    private void Restart(bool forces)
    {
        if (First.Member is not null)
        {
            First.Stop();
        }

        First.Adjust = options => options with { ForceNewCluster = forces };
        First.Start();
        _cluster.Until(() => First.Running.IsReady);
    }

    /// <param name="forces">Whether the two new members have the flag.</param>
    private void Grow(bool forces = false)
    {
        foreach (string name in (string[])["b", "c"])
        {
            VirtualMember added = _cluster.AddMachine(name);
            added.Adjust = options => options with { ForceNewCluster = forces };
            _cluster.Wait(First.Running.AddMemberAsync([added.PeerUrl], isLearner: false, default));
            added.Start(joins: true);
            _cluster.Until(() => added.Running.IsReady);
            _cluster.RunFor(TimeSpan.FromSeconds(6));
        }
    }
}
