using Quorate.Client.Simulation.Core;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Simulation.Cluster;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// Tracks the members of the cluster, and checks that each membership change is safe. Raft's invariants are checked separately.
/// </summary>
internal sealed class MembershipRules
{
    /// <summary>
    /// How long the cluster may take to notice that a member has failed. When this class checks whether a membership change was
    /// safe, it ignores failures within this period before the change.
    /// </summary>
    private static readonly TimeSpan s_timeToNotice = TimeSpan.FromSeconds(1);

    private readonly Site _site;
    private readonly Dictionary<Machine, ulong> _idOnDisk = [];
    private readonly Dictionary<ulong, TimeSpan> _lastWorked = [];
    private readonly HashSet<ulong> _lost = [];
    private readonly Dictionary<ulong, Func<bool>> _mayBeRemoved = [];
    private ulong _clusterId;
    private ulong _applied;
    private ulong _lastChange;
    private TimeSpan? _proposedAt;

    public MembershipRules(Site site)
    {
        _site = site;
        site.Cluster.Invariants.Checked += Check;
        foreach (Machine machine in site.Etcd.Machines)
        {
            machine.Discarded += () => LoseDataOf(machine);
        }
    }

    /// <summary>The newest member list that any member has applied; null before the cluster is created.</summary>
    public ClusterView? View { get; private set; }

    public IReadOnlyList<ulong> Voters { get; private set; } = [];

    /// <summary>
    /// Whether a majority of the voters have lost their data, so that only a forced recovery can restore the quorum.
    /// </summary>
    public bool IsQuorumLost => Voters.Count > 0 && !HasMajority(Voters, id => !_lost.Contains(id));

    private World World => _site.World;

    /// <summary>
    /// Whether the surviving members believe that the quorum is lost. Unlike <see cref="IsQuorumLost"/>, this uses the voter list
    /// of the survivor with the longest Raft log. That list can be out of date if only a lost member knew of the last commit.
    /// </summary>
    public bool IsQuorumLostForSurvivors => _site.Hosts.Select(host => host.Core).OfType<RaftNode>()
        .Where(core => Voters.Contains(core.Id) && !_lost.Contains(core.Id))
        .GroupBy(core => (core.LogEntries.LastTerm, core.LogEntries.LastIndex)).MaxBy(same => same.Key)
        ?.All(core => !core.ConfState.Voters.Contains(core.Id) || !HasMajority(core.ConfState.Voters, id => !_lost.Contains(id)))
        ?? false;

    public ClusterMember? MemberAt(Machine machine) => View?.Sorted.FirstOrDefault(each => each.PeerUrls.Contains(machine.Url));

    public bool IsVoter(Machine machine) => machine.Id is { } id && !machine.IsGone && Voters.Contains(id);

    public bool KeepsQuorumWithout(Machine machine) =>
        Voters.Count == 0 || HasMajority(Voters, id => !_lost.Contains(id) && id != machine.Id);

    /// <summary>Must be called before a machine loses its disk or is turned off for good.</summary>
    public void LoseDataOf(Machine machine)
    {
        _idOnDisk.Remove(machine);
        if (machine.Id is { } id)
        {
            _lost.Add(id);
        }
    }

    /// <summary>Must be called when the disk of a machine is back.</summary>
    public void RecoverDataOf(Machine machine) => _lost.Remove(_idOnDisk[machine] = machine.Id!.Value);

    /// <summary>
    /// By default, the simulation fails if a voter that still has its data is removed from the cluster. This method allows the
    /// removal of the given member while the condition is true.
    /// </summary>
    public void AllowRemoval(ulong id, Func<bool> condition) => _mayBeRemoved[id] = condition;

    private static bool HasMajority(IReadOnlyList<ulong> voters, Func<ulong, bool> counts) =>
        voters.Count(counts) > voters.Count / 2;

    private void Check(Machine machine, RaftNode core)
    {
        _lastWorked[core.Id] = World.Now;
        if (!_idOnDisk.TryGetValue(machine, out ulong known) || known != core.Id)
        {
            CheckNewId(machine, core.Id);
        }

        if (_site.Cluster.Invariants.LastChange > _lastChange)
        {
            (_lastChange, _proposedAt) = (_site.Cluster.Invariants.LastChange, _proposedAt ?? World.Now);
        }

        if (core.LogEntries.Applied > _applied)
        {
            (_applied, View) = (core.LogEntries.Applied, machine.Member!.Cluster);
            if (!Voters.SequenceEqual(core.ConfState.Voters))
            {
                CheckChange(core.ConfState.Voters);
                Voters = [.. core.ConfState.Voters];
            }

            _proposedAt = _applied >= _lastChange ? null : _proposedAt;
        }
    }

    private void CheckNewId(Machine machine, ulong id)
    {
        ulong cluster = machine.Member!.ClusterId;
        _clusterId = _clusterId == 0 ? cluster : _clusterId;
        World.Write(machine.Name, $"has the id {id:x}");
        World.Expect(cluster == _clusterId, "there are two clusters", $"{machine.Name} is in {cluster:x}, not {_clusterId:x}");
        World.Expect(!_idOnDisk.ContainsKey(machine), "a member that has data takes a new id", machine.Name);
        World.Expect(!(_lost.Remove(id) && Voters.Contains(id)), "an empty member takes the id of a voter", machine.Name);
        _idOnDisk[machine] = id;
    }

    private void CheckChange(IReadOnlyList<ulong> after)
    {
        string change = string.Join(' ', after.Select(id => $"{id:x}"));
        World.Write("etcd", $"the voters are {change}");
        _site.Count("changes of voters");

        // A member counts as working if it was still running shortly before the change was proposed, because the cluster cannot
        // be expected to notice a failure at once.
        TimeSpan since = (_proposedAt ?? World.Now) - s_timeToNotice;
        bool Works(ulong id) => _lastWorked.TryGetValue(id, out TimeSpan last) && last >= since;
        World.Expect(Voters.Count == 0 || !HasMajority(Voters, Works) || HasMajority(after, Works),
            "a change of the members costs the quorum", change);
        foreach (ulong id in Voters.Except(after))
        {
            World.Expect(_lost.Contains(id) || _mayBeRemoved.GetValueOrDefault(id)?.Invoke() == true,
                "a voter that works is removed without need", $"{id:x}");
        }
    }
}
