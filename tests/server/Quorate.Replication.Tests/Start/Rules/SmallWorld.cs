using System.Numerics;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Tests.Start.Rules;

/// <summary>
/// Three voters and a spare behind one DNS name. Raft and joining are reduced to their outcomes, and the real rules decide who
/// runs. A service manager restarts every member that exits.
/// </summary>
internal sealed class SmallWorld(Func<HostState, HostState, bool, RivalDecision> rules)
{
    private const int Stranger = ModelHost.Count;
    private const ulong Founders = 0b111_0000;
    private const int MaxRounds = 4;

    /// <summary>Runs and member ids share the mask of the ancestors.</summary>
    private const ulong FirstRun = 48;

    private static readonly Lineage s_founded = new(LineageOrigin.Founded, 0, FirstRun);

    /// <summary>An unrelated cluster that was once restored.</summary>
    private static readonly HostState s_stranger = new(999, new(LineageOrigin.Restored, 9, 999) { Ancestors = [998] },
        [new(997, ["http://stale"], "stranger", ["http://stale"], false)], ["http://stale"])
    {
        HasLeader = true,
        JoinChecksum = 2,
    };

    /// <summary>The function is pure, so all copies of a world share its results.</summary>
    private readonly Dictionary<(ModelHost, bool, ModelHost, bool, bool), RivalDecision> _rulings = [];
    private readonly Dictionary<(ModelHost, ModelHost), bool> _rivalries = [];

    public ModelHost[] Hosts { get; private set; } = [.. Enumerable.Range(4, 3).Select(id =>
        new ModelHost(id, 1, s_founded, Founders, 0) { IsRunning = true, IsReady = true }), default];

    /// <summary>The hosts on the far side of a partition, as a bit mask.</summary>
    public int CutOff { get; set; }

    /// <summary>The hosts without power, as a bit mask. The service managers of the others keep restarting members.</summary>
    public int Off { get; set; }

    public bool HasStaleAddress { get; set; }

    public (ModelHost, ModelHost, ModelHost, ModelHost, int, bool) State =>
        (Hosts[0], Hosts[1], Hosts[2], Hosts[3], CutOff, HasStaleAddress);

    public ModelHost[] Serving => [.. Hosts.Where((_, host) => Serves(host)).DistinctBy(each => each.Lineage)];

    public SmallWorld Copy()
    {
        var copy = (SmallWorld)MemberwiseClone();
        copy.Hosts = [.. Hosts];
        return copy;
    }

    /// <param name="isLatest">Whether the snapshot is of the host's own data, instead of the founders'.</param>
    public void Restore(int host, bool isLatest)
    {
        int id = NewId(host);
        Hosts[host] = new(id, (ulong)id, new(LineageOrigin.Restored, 7, 0), 1UL << id, 0)
        {
            Ancestors = isLatest && Hosts[host].Id != 0 ? Hosts[host].Members | Hosts[host].Removed : Founders,
            Restores = isLatest ? Hosts[host].Restores + 1 : 1,
        };
    }

    public void Recover(int host)
    {
        if (Hosts[host] is { Lineage.IsComplete: true } old)
        {
            Hosts[host] = old.Stopped with
            {
                Lineage = Lineage.Recovered(old.Lineage, Random.Shared) with { Run = NewRun() },
                Members = 1UL << old.Id,
                Removed = (old.Removed | old.Members) & ~(1UL << old.Id),
                Rivals = 0,
                Ancestors = old.Ancestors | (1UL << (int)old.Lineage.Run),
            };
        }
    }

    /// <summary>An empty host joins the one cluster that it finds. It replaces its former id, or else a missing voter.</summary>
    public void Join(int host)
    {
        int[] found = [.. Enumerable.Range(0, Hosts.Length).Where(other => Reaches(host, other) && Hosts[other].IsReady)];
        if (Hosts[host].Id != 0 || found.DistinctBy(other => Hosts[other].Lineage).Count() != 1 || !Serves(found[0]))
        {
            return;
        }

        ModelHost cluster = Hosts[found[0]];
        ulong gone = cluster.Members & ModelHost.AllAt(host);
        gone = gone == 0 && cluster.Voters == 3 ? cluster.Members & ~ConnectedTo(found[0]) : gone;
        if (gone != 0 || cluster.Voters < 3)
        {
            int id = NewId(host);
            Hosts[host] =
                cluster with { Id = id, Members = (cluster.Members & ~gone) | (1UL << id), Removed = cluster.Removed | gone };
        }
    }

    public void CutPower() => Hosts = Array.ConvertAll(Hosts, host => host.Stopped);

    /// <summary>Lets the hosts take turns until nothing changes, or the same members keep starting and exiting.</summary>
    public void Settle(bool isReversed = false)
    {
        for (int round = 0; round < MaxRounds; round++)
        {
            var before = State;
            for (int turn = 0; turn < Hosts.Length; turn++)
            {
                Replicate();
                Step(isReversed ? Hosts.Length - 1 - turn : turn);
            }

            if (before == State)
            {
                return;
            }
        }
    }

    /// <summary>All running members look at once, before any of them has stopped.</summary>
    public void LookTogether() =>
        Hosts = [.. Hosts.Select((each, host) => each.IsRunning ? AfterLook(host, isStart: false) : each)];

    public override string ToString() => string.Join('\n', Hosts);

    private void Step(int host)
    {
        if (Hosts[host] is { Id: not 0, IsRunning: false } && (Off & (1 << host)) == 0)
        {
            Hosts[host] = AfterLook(host, isStart: true);
        }

        if (Hosts[host] is { IsRunning: true, IsReady: false } own && HasLeader(host))
        {
            Hosts[host] = own.Lineage!.IsComplete ? own : own with { Lineage = own.Lineage with { Run = NewRun() } };
            ModelHost admitted = AfterLook(host, isStart: true);
            Hosts[host] = admitted with { IsReady = admitted.IsRunning };
        }

        Hosts[host] = Hosts[host].IsRunning ? AfterLook(host, isStart: false) : Hosts[host];
    }

    /// <summary>
    /// Does what RivalClusterGuard does with the decisions, and what RemovalCheck does on meeting a recovered peer.
    /// </summary>
    private ModelHost AfterLook(int host, bool isStart)
    {
        ModelHost own = Hosts[host];
        bool isCold = isStart, isReplaced = false;
        for (int peer = 0; peer < Hosts.Length; peer++)
        {
            if (peer != host && (own.Members & ModelHost.AllAt(peer)) != 0 && Reaches(host, peer))
            {
                ModelHost other = Hosts[peer];
                isCold &= !(other.Lineage == own.Lineage && Serves(peer));
                isReplaced |= other.Lineage != own.Lineage && other.HasRemoved(own) && other.Lineage!.Replaces(own.Lineage);
            }
        }

        (RivalDecision decision, int cause) = (RivalDecision.Run, 0);
        for (int other = 0; other <= Stranger; other++)
        {
            if (other != host && Reaches(host, other) && Decide(host, other, isCold) is var each && each > decision)
            {
                (decision, cause) = (each, other);
            }
        }

        bool awaitsRival = isCold && own.Rivals != 0 && (own.Rivals & Select(other => MayBeRival(host, other))) != 0;
        return decision switch
        {
            RivalDecision.GiveWay => own.Stopped with
            {
                Rivals = own.Rivals | (1 << cause) | Select(other => other != Stranger && cause != Stranger
                    && Reaches(host, other) && Hosts[other].ClusterId == Hosts[cause].ClusterId && MayBeRival(host, other)),
            },
            RivalDecision.Run when !awaitsRival && (isStart || !isReplaced) => own with { IsRunning = true, Rivals = 0 },
            _ => own.Stopped,
        };
    }

    private static int Select(Func<int, bool> hosts) => Enumerable.Range(0, Stranger + 1).Where(hosts).Sum(host => 1 << host);

    private bool MayBeRival(int host, int other)
    {
        if (other == Stranger || !Reaches(host, other))
        {
            return other == Stranger ? !HasStaleAddress : Hosts[other].Id != 0 || !IsOnSameSide(host, other);
        }

        (ModelHost own, ModelHost told) = (Hosts[host].Stopped with { Rivals = 0 }, Hosts[other].Stopped);
        return _rivalries.TryGetValue((own, told), out bool known) ? known
            : _rivalries[(own, told)] = RivalClusterRules.RemainsRival(own.DescribeLocally(false), told.Describe(false));
    }

    private RivalDecision Decide(int host, int other, bool isCold)
    {
        (ModelHost own, bool leads) = (Hosts[host], HasLeader(host));
        (ModelHost told, bool otherLeads) = other == Stranger ? default : (Hosts[other], HasLeader(other));
        var key = (own, leads, told, otherLeads, isCold);
        return _rulings.TryGetValue(key, out RivalDecision known) ? known : _rulings[key] = rules(own.DescribeLocally(leads),
            other == Stranger ? s_stranger : told.Describe(otherLeads) with { HasRemovedAsker = told.HasRemoved(own) }, isCold);
    }

    /// <summary>Each change adds an id, so the newer of two memberships knows more ids.</summary>
    private void Replicate()
    {
        for (int from = 0; from < Hosts.Length; from++)
        {
            ModelHost source = Hosts[from];
            ulong connected = ConnectedTo(from);
            foreach (ref ModelHost target in Hosts.AsSpan())
            {
                if ((connected & (1UL << target.Id)) != 0 && (source.Members & ~(target.Members | target.Removed)) != 0)
                {
                    target = target with { Members = source.Members, Removed = source.Removed };
                }
            }
        }
    }

    private ulong ConnectedTo(int host)
    {
        ulong connected = 0;
        for (int other = 0; other < Hosts.Length && Hosts[host].IsRunning; other++)
        {
            bool isPeer = Reaches(host, other) && Hosts[other].Lineage == Hosts[host].Lineage;
            connected |= isPeer && !Hosts[other].HasRemoved(Hosts[host]) ? 1UL << Hosts[other].Id : 0;
        }

        return connected & Hosts[host].Members;
    }

    private bool HasLeader(int host) => 2 * BitOperations.PopCount(ConnectedTo(host)) > Hosts[host].Voters;

    private bool Serves(int host) => Hosts[host].IsReady && HasLeader(host);

    private bool IsOnSameSide(int host, int other) => ((CutOff >> host) & 1) == ((CutOff >> other) & 1);

    private bool Reaches(int host, int other) =>
        other == Stranger ? HasStaleAddress : Hosts[other].IsRunning && IsOnSameSide(host, other);

    private int NewId(int host) => BitOperations.TrailingZeroCount(ModelHost.AllAt(host)
        & ~Hosts.Aggregate(Founders | 0b1111, (used, each) => used | each.Members | each.Removed | each.Ancestors));

    private ulong NewRun() => Hosts.Max(each => Math.Max(each.Lineage?.Run ?? 0, FirstRun)) + 1;
}
