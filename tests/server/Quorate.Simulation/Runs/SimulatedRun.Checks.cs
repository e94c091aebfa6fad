using Quorate.Mvcc;
using Quorate.Raft.Replication;
using Quorate.Replication.Running;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Histories;

namespace Quorate.Simulation.Runs;

/// <summary>
/// The checks after the faults have ended (spec 08 §20.5), and the checks of all responses that clients received.
/// </summary>
internal sealed partial class SimulatedRun
{
    private static readonly TimeSpan s_convergenceTimeout = TimeSpan.FromSeconds(120);

    /// <summary>
    /// Waits until the cluster has converged: it has one leader, all members serve and have applied the same entries, and no
    /// follower is being probed.
    /// </summary>
    private void CheckConvergence()
    {
        bool rests = _cluster.RunUntil(() =>
        {
            Machine[] members = Members();
            return members.Length > 0 && members.Length == members[0].Member?.Cluster.Members.Count
                && members.All(machine => machine is { IsServing: true, Member.Alarms.Count: 0 })
                && members.Select(machine => machine.Member!.AppliedIndex).Distinct().Count() == 1
                && members.Select(machine => machine.Member!.Term).Distinct().Count() == 1
                && members.Count(machine => machine.Member!.IsLeader) == 1
                && members.Single(machine => machine.Member!.IsLeader).Core!.Status().Progress.Values
                    .All(progress => progress.State == ProgressState.Replicate);
        }, s_convergenceTimeout);
        Truth.Expect(rests, "after the faults the cluster does not come to rest: "
            + string.Join("; ", _cluster.Machines.Select(machine => machine.ToString())));

        // Give removed members time to learn of their removal and shut down. A removed member may keep running if it knows no
        // current member that it could ask. That happens if it was removed before it received any log entry, or if it was
        // partitioned while all other members were replaced.
        ulong?[] current = [.. Members().Select(machine => machine.Id)];
        Truth.Expect(_cluster.RunUntil(() => !_cluster.Machines.Except(Members()).Any(machine =>
                machine.IsUp && machine.Id is not null && CanLearnOfRemoval(machine.Member)), s_convergenceTimeout),
            "a removed member continues");

        bool CanLearnOfRemoval(Member? member) =>
            member is null || (member.AppliedIndex > 0 && member.Cluster.Members.Keys.Any(id => current.Contains(id)));
    }

    private void CheckAllMembersServe()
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

            // A delayed "member remove" request may have removed the member just now. In that case it need not answer.
            Truth.Expect(_cluster.Answered > before || machine.IsGone || !Members().Contains(machine),
                $"after the faults machine {machine.Number} answers nobody");
        }
    }

    /// <summary>
    /// Checks that all members have the same key history, membership, users, leases and alarms (invariant N16 in spec 08 §20.4).
    /// </summary>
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
        foreach ((string what, Func<Member, string> describe) in s_states)
        {
            string[] states = [.. members.Select(machine => describe(machine.Member!)).Distinct()];
            Truth.Expect(states.Length == 1, $"the members have different {what}: {string.Join(" / ", states)}");
        }

        foreach (WatchClient watcher in _watchers)
        {
            watcher.RequiresLeader = true;
        }

        Truth.Expect(
            _cluster.RunUntil(() => _watchers.All(watcher => watcher.HasSeen(_cluster.Truth.Last)), TimeSpan.FromSeconds(60)),
            "a watcher was not told everything");
    }

    private static readonly (string What, Func<Member, string> Describe)[] s_states =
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
        StoredChange[] changes = [.. _cluster.Truth.Changes.Where(change => !_locks.History.Covers(change))];
        IReadOnlyList<string> faults = HistoryChecker.Check(_cluster.Operations, changes);
        Truth.Expect(faults.Count == 0, $"{faults.Count} answers are wrong, the first: {faults.FirstOrDefault()}");
        IReadOnlyList<string> keys = Linearizability.Check(_cluster.Operations, changes);
        Truth.Expect(keys.Count == 0, keys.FirstOrDefault() ?? "");
        IReadOnlyList<string> promises = _locks.Check();
        Truth.Expect(promises.Count == 0, promises.FirstOrDefault() ?? "");
    }

    /// <summary>
    /// Checks that no lease expired while it was being renewed, and that every lease expires on time (invariant N18 in
    /// spec 08 §20.4).
    /// </summary>
    private void CheckLeases()
    {
        // The clients stop renewing. A new leader may just have extended the leases.
        _steady.HasStopped = true;
        TimeSpan drift = TimeSpan.FromSeconds(10 * _cluster.Settings.ClockDrift);
        ExpectExpiry(() => Members().All(machine => machine.Member!.Leases.Count == 0),
            TimeSpan.FromSeconds(LeaseClient.MaxTtl) + (2 * ElectionTimeout));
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
