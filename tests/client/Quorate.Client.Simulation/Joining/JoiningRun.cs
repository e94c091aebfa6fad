using Quorate.Client.Simulation.Core;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// One simulation run of the --join flag. Members create a cluster, join it, lose their disks and are replaced, while clients
/// write and faults are injected. After the faults, every host must become a voter without manual promotion, and must have
/// every acknowledged write.
/// </summary>
internal sealed class JoiningRun : IRun
{
    private const int Writers = 2;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_timeToReport = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan s_recovery = TimeSpan.FromSeconds(120);

    private static readonly Finding s_failedOver = new("a forgotten flag has taken a pair over", "");

    private readonly Site _site;
    private readonly MembershipRules _rules;
    private readonly JoiningNemesis _nemesis;
    private readonly Operator _operator;
    private readonly Writes _writes;
    private readonly CancellationTokenSource _stop = new();

    /// <summary>The thread pool must be limited to one thread, and this constructor must run on that thread.</summary>
    /// <param name="lines">The writer for the trace of the simulation; null turns tracing off.</param>
    public JoiningRun(int seed, TextWriter? lines)
    {
        World = new World(seed, lines);
        _site = new Site(World);
        World.Write($"seed {seed}", _site.ToString());
        _rules = new MembershipRules(_site);
        _writes = new Writes(_site);
        _nemesis = new JoiningNemesis(_site, _rules) { StartedWithForceFlag = EndIfFailedOver };
        _operator = new Operator(_site, _rules, _nemesis);
    }

    public World World { get; }

    public IEnumerable<(string What, int Count)> Counts =>
        [("writes", _writes.Acknowledged.Count), .. _site.Counts.Select(pair => (pair.Key, pair.Value))];

    private IEnumerable<Machine> Staying => _site.Staying;

    public async Task RunAsync()
    {
        try
        {
            await RunOneClusterAsync();
        }
        catch (Finding end) when (end == s_failedOver)
        {
            _site.Count("failovers of pairs");
        }
    }

    public void Dispose()
    {
        _site.Etcd.Stop();
        _stop.Cancel();
        _stop.Dispose();
    }

    /// <summary>
    /// A forgotten flag may make one of two voters a new cluster. It must have every acknowledged write then. The run ends there,
    /// because its other rules are those of one cluster.
    /// </summary>
    private void EndIfFailedOver(Member member)
    {
        RaftLog log = member.Loop.Node.LogEntries;
        Entry[] pending =
            log.LastIndex > member.AppliedIndex ? log.Slice(member.AppliedIndex + 1, log.LastIndex, ulong.MaxValue) : [];
        if (member.Lineage is { Origin: LineageOrigin.Recovered } && pending is [.., { Type: EntryType.ConfChange } last]
            && RaftWire.DecodeConfChange(last.Data).Type == ConfChangeType.RemoveNode)
        {
            World.Report(_writes.FindLost(member, pending) ?? s_failedOver);
        }
    }

    private async Task RunOneClusterAsync()
    {
        World.Begin("nemesis", _nemesis.RunAsync);
        World.Begin("operator", () => _operator.RunAsync(_stop.Token));
        for (int writer = 0; writer < Writers; writer++)
        {
            _writes.Begin($"writer{writer}");
        }

        await AwaitAsync(() => _nemesis.HasEnded ? null : new Finding("no cluster is founded", ""));
        if (!await RecoverAsync())
        {
            _site.Count("lost quorums");
            return;
        }

        int before = _writes.Acknowledged.Count;
        await AwaitAsync(() => _writes.Acknowledged.Count > before ? null : new Finding("a write stays impossible", ""));
        _writes.Stop();
        await AwaitAsync(() => FindUnfinished()
            ?? Staying.Select(_writes.FindLost).FirstOrDefault(finding => finding is not null));
        await CheckVerdictAsync();
    }

    /// <summary>
    /// Waits for the cluster to recover after the faults. Returns false if too many voters have lost their data.
    /// </summary>
    private async Task<bool> RecoverAsync()
    {
        try
        {
            await AwaitAsync(() => _rules.IsQuorumLost ? null : FindUnfinished());
        }
        catch (Finding finding) when (finding.Rule.StartsWith("after the faults", StringComparison.Ordinal)
            && _rules.IsQuorumLostForSurvivors)
        {
            return false;
        }

        if (!_rules.IsQuorumLost)
        {
            return true;
        }

        // Keep the surviving members running for a while, so that the safety checks can still catch a violation.
        TimeSpan end = World.Now + TimeSpan.FromSeconds(JoinNetwork.LongestDelay);
        await AwaitAsync(() => World.Now < end ? new Finding("time stands still", "") : null);
        return false;
    }

    /// <summary>
    /// Leaves random damage. If the verdict then shows no fault, the cluster must work without as many voters as it allows.
    /// </summary>
    private async Task CheckVerdictAsync()
    {
        Random random = World.NewRandom();
        Machine[] voters = [.. _site.Hosts.Where(_rules.IsVoter)];
        if (voters.Length < 3)
        {
            return;
        }

        random.Shuffle(voters);
        if (random.Chance(0.6))
        {
            _site.Cluster.Network.Cut(voters[^1].Number, voters[^2].Number);
        }
        else if (random.Chance(0.3))
        {
            voters[^1].Retire();
        }

        (ClusterVerdict? verdict, bool hasEnded) = (null, false);
        World.Begin("operator", async () =>
        {
            await World.SleepAsync(s_timeToReport, _stop.Token);
            (verdict, hasEnded) = (await _operator.GetVerdictAsync(_stop.Token), true);
        });
        await AwaitAsync(() => hasEnded ? null : new Finding("member status does not finish", ""));
        if (verdict is null || verdict.Concerns.Any(concern => concern.IsFault))
        {
            return;
        }

        _site.Count("verdicts put to the test");
        Array.ForEach(voters[..verdict.FailureTolerance], voter => voter.Retire());
        _writes.Begin("last");
        await AwaitAsync(() => _writes.Acknowledged.Any(key => key.StartsWith("last", StringComparison.Ordinal)) ? null
            : new Finding("the verdict promises too much", verdict.Summary));
    }

    private Finding? FindUnfinished()
    {
        if (_operator.Activity is { } activity)
        {
            return new Finding("after the faults, a command does not finish", activity);
        }

        if (Staying.FirstOrDefault(host => !_rules.IsVoter(host) || !host.IsServing || host.Member!.IsLearner) is { } outside)
        {
            return new Finding("after the faults, a host does not become a voter", $"{outside}");
        }

        if (_site.Leaving.FirstOrDefault(host => _rules.MemberAt(host) is not null) is { } listed)
        {
            return new Finding("after the faults, a removed host is listed", listed.Name);
        }

        // A removed member must stop once a voter tells it about the removal. It may keep running only if it knows none of the
        // current voters, because then nobody tells it.
        return _site.Leaving.FirstOrDefault(host => host is { IsUp: true, Member: { } member }
            && member.Cluster.Sorted.Any(peer => !peer.IsLearner && _rules.Voters.Contains(peer.Id))) is { } running
            ? new Finding("after the faults, a removed member keeps running", $"{running}")
            : null;
    }

    /// <summary>
    /// Runs the simulation until <paramref name="check"/> returns null. On timeout, throws the last result of that check.
    /// </summary>
    private async Task AwaitAsync(Func<Finding?> check)
    {
        for (TimeSpan end = World.Now + s_recovery; check() is { } finding;)
        {
            if (World.Now >= end)
            {
                throw finding;
            }

            await World.RunAsync(s_checkInterval);
            if (_site.Cluster.Failure is { } failure)
            {
                throw new Finding("a member fails", failure.ToString());
            }
        }
    }
}
