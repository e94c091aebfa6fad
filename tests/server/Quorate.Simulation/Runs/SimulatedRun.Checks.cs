using Quorate.Mvcc;
using Quorate.Server.Replication;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Histories;

namespace Quorate.Simulation.Runs;

/// <summary>What must hold when the faults are over (spec 08 §20.5), and for the whole of what clients saw.</summary>
public sealed partial class SimulatedRun
{
    private static readonly TimeSpan s_rest = TimeSpan.FromSeconds(120);

    /// <summary>
    /// There is one leader, everybody is up, has the same state, and is sent what comes next without being asked first.
    /// </summary>
    private void CheckRest()
    {
        bool rests = _cluster.RunUntil(() =>
        {
            Machine[] members = Members();
            return members.Length > 0 && members.Length == members[0].Member?.Cluster.Members.Count
                && members.All(machine => machine.IsServing)
                && members.Select(machine => machine.Member!.AppliedIndex).Distinct().Count() == 1
                && members.Count(machine => machine.Member!.IsLeader) == 1
                && members.Single(machine => machine.Member!.IsLeader).Core!.Status().Progress.Values
                    .All(progress => progress.State == ProgressState.Replicate);
        }, s_rest);
        Truth.Expect(rests, "after the faults the cluster does not come to rest: "
            + string.Join("; ", _cluster.Machines.Select(machine => machine.ToString())));

        // The seconds are those that a removed member lingers, and that it takes to hear of it. Nobody can tell one that knows
        // none of today's members: it was removed before anything came to it, or was cut off while all were replaced.
        ulong?[] current = [.. Members().Select(machine => machine.Id)];
        Truth.Expect(_cluster.RunUntil(() => !_cluster.Machines.Except(Members()).Any(machine =>
                machine.IsUp && machine.Id is not null && CanBeTold(machine.Member)), s_rest),
            "a removed member continues");

        bool CanBeTold(IMember? member) =>
            member is null || (member.AppliedIndex > 0 && member.Cluster.Members.Keys.Any(id => current.Contains(id)));
    }

    private void CheckEverybodyServes()
    {
        foreach (Machine machine in Members())
        {
            long before = _cluster.Answered;
            var client = new KeyClient(_cluster, 1000 + machine.Number, new Random(_random.Next()));
            for (int attempt = 0; attempt < 10 && _cluster.Answered == before; attempt++)
            {
                Task call = client.CallAsync(machine.Member!);
                _cluster.RunUntil(() => call.IsCompleted || machine.IsGone, TimeSpan.FromSeconds(20));
            }

            // A removal that was asked for before may be done only now. The member then lingers, and serves nobody.
            Truth.Expect(_cluster.Answered > before || machine.IsGone || !Members().Contains(machine),
                $"after the faults machine {machine.Number} answers nobody");
        }
    }

    /// <summary>N16: the same history, members, users, leases and alarms everywhere.</summary>
    private void CheckStates()
    {
        Machine[] members = Members();
        _cluster.RunUntil(
            () => members.Select(machine => machine.Member!.AppliedIndex).Distinct().Count() == 1, TimeSpan.FromSeconds(20));
        KeyHash[] hashes = [.. members.Select(machine => machine.Member!.Keyspace.HashKv(0))];
        Truth.Expect(hashes.Select(hash => (hash.Hash, hash.Revision, hash.CompactRevision)).Distinct().Count() == 1,
            $"the members' hashes differ: {string.Join(", ", hashes)}");
        Truth.Expect(hashes[0].Revision == _cluster.Truth.Last,
            $"the store ends at {hashes[0].Revision}, the history at {_cluster.Truth.Last}");
        foreach ((string what, Func<IMember, string> describe) in s_states)
        {
            string[] states = [.. members.Select(machine => describe(machine.Member!)).Distinct()];
            Truth.Expect(states.Length == 1, $"the members have different {what}: {string.Join(" / ", states)}");
        }

        Truth.Expect(
            _cluster.RunUntil(() => _watchers.All(watcher => watcher.HasSeen(_cluster.Truth.Last)), TimeSpan.FromSeconds(60)),
            "a watcher was not told everything");
    }

    private static readonly (string What, Func<IMember, string> Describe)[] s_states =
    [
        ("members", member => string.Join(", ", member.Cluster.Sorted.Select(each =>
            $"{each.Id:x} {each.Name} {string.Join(' ', each.PeerUrls)}{(each.IsLearner ? " learner" : "")}"))),
        ("configurations", member => ((Member)member).Loop.Node.ConfState.ToString()),
        ("users", member => $"{member.Auth.IsEnabled} {member.Auth.Revision} "
            + string.Join(' ', member.Auth.View.Users.Values.OrderBy(user => user.Name.ToStringUtf8(), StringComparer.Ordinal))
            + string.Join(' ', member.Auth.View.Roles.Values.OrderBy(role => role.Name.ToStringUtf8(), StringComparer.Ordinal))),
        ("leases", member => string.Join(' ', member.Leases.List().Order())),
        ("alarms", member => string.Join(' ', member.Alarms)),
    ];

    private void CheckHistory()
    {
        StoredChange[] changes = [.. _cluster.Truth.Changes];
        IReadOnlyList<string> faults = HistoryChecker.Check(_cluster.Operations, changes);
        Truth.Expect(faults.Count == 0, $"{faults.Count} answers are wrong, the first: {faults.FirstOrDefault()}");
        IReadOnlyList<string> keys = Linearizability.Check(_cluster.Operations, changes);
        Truth.Expect(keys.Count == 0, keys.FirstOrDefault() ?? "");
    }

    /// <summary>N18: no lease ended while it was kept alive, and none outlives its time.</summary>
    private void CheckLeases()
    {
        // All leases have ended by now, or will.
        TimeSpan drift = TimeSpan.FromSeconds(10 * _cluster.Settings.ClockDrift);
        bool gone = _cluster.RunUntil(
            () => Members().All(machine => machine.Member!.Leases.Count == 0), TimeSpan.FromSeconds(60));
        Truth.Expect(gone, "a lease outlives its time to live");
        Dictionary<string, long> deleted = _cluster.Truth.Changes
            .Where(change => change.Value is null && change.Key.StartsWith("lease", StringComparison.Ordinal))
            .ToDictionary(change => change.Key, change => change.Revision);
        foreach (LeaseHistory lease in _cluster.Leases)
        {
            if (deleted.TryGetValue(lease.Key, out long revision))
            {
                Truth.Expect(_cluster.Truth.TimeOf(revision) + drift >= lease.KeptUntil,
                    $"lease {lease.Id} was kept until {lease.KeptUntil} and revoked at {_cluster.Truth.TimeOf(revision)}");
            }
            else
            {
                Truth.Expect(lease.PutRevision == 0, $"the key of lease {lease.Id} is still there");
            }
        }
    }
}
