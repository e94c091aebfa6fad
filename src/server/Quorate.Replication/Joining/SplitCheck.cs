using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Replication.Joining;

/// <summary>
/// Keeps a member with data from bringing its cluster up while another one runs at the URLs of --join, as after a restore that
/// some hosts have missed. It looks before the member starts, and again before it serves clients. By then its peer port responds,
/// so of two clusters that start together, at least one finds the other. It lets a member join its own cluster if that serves.
/// </summary>
internal sealed class SplitCheck(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
{
    /// <summary>A cold start waits this long for a host that is down, or not yet started.</summary>
    private static readonly TimeSpan s_briefTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>For the question that spares an ordinary restart all others. Before a refusal, it is asked again.</summary>
    private static readonly TimeSpan s_shortcutTimeout = TimeSpan.FromMilliseconds(300);

    private readonly Lookout _lookout = new(settings, options, network, transport);

    /// <summary>The file with the endpoint and the description of a restored cluster for which this member was refused.</summary>
    private readonly string _rivalPath = $"{options.DataDirectory}/member/other-cluster";
    private bool _mayRevive;

    /// <summary>Throws if the member must not start. Returns the members at the URLs of --join, if it had to look.</summary>
    public async Task<Sighting[]> CheckStartAsync(ulong id, ClusterView view, Lineage? lineage, CancellationToken cancellation)
    {
        var own = new Identity(id, view, lineage);
        _mayRevive = own.IsAlone || !await IsServingAsync(own, s_shortcutTimeout, cancellation).ConfigureAwait(false);
        Outcome<Sighting>[] seen = _mayRevive ? await LookAsync(own, cancellation).ConfigureAwait(false) : [];
        return await JudgeAsync(own, seen, cancellation).ConfigureAwait(false) is { } refusal ? throw refusal
            : [.. seen.Select(each => each.Answer).OfType<Sighting>()];
    }

    /// <summary>Returns why a member that has a leader now must serve no clients; null if it may.</summary>
    public async Task<Exception?> CheckBeforeServingAsync(ulong id, ClusterView view, Lineage? lineage,
        CancellationToken cancellation)
    {
        var own = new Identity(id, view, lineage);
        return !_mayRevive ? null
            : await JudgeAsync(own, await LookAsync(own, cancellation).ConfigureAwait(false), cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Finds a cluster that has started at the same time, and whose peer port could not be found, or was too slow. Returns why a
    /// member that serves must stop; null if it may run.
    /// </summary>
    public async Task<BootstrapException?> LookAgainAsync(Member member)
    {
        var own = new Identity(member.Id, member.Cluster, member.Lineage);
        if (!_mayRevive && !own.IsAlone)
        {
            return null;
        }

        _mayRevive = false;
        Sighting[] serving = [.. (await _lookout.LookAsync(own.View, s_timeout, member.Ending).ConfigureAwait(false))
            .Select(each => each.Answer).OfType<Sighting>().Where(each => !each.IsStarting)];
        return await FindRivalAsync(own, serving, member.Ending).ConfigureAwait(false) is { } rival
            ? TwoClusters(own, rival.Endpoint, Describe(rival)) : null;
    }

    private static string Describe(Sighting other) => Describe(other.Cluster.ClusterId, other.Cluster.Lineage);

    private static string Describe(ulong clusterId, Lineage? lineage) =>
        lineage is null ? $"cluster {clusterId:x}" : $"cluster {clusterId:x} (lineage {lineage})";

    private Task<Outcome<Sighting>[]> LookAsync(Identity own, CancellationToken cancellation) =>
        _lookout.LookAsync(own.View, own.IsFreshRestore ? s_timeout : s_briefTimeout, cancellation);

    /// <summary>Whether another voter serves, or may. If not, this start could revive an abandoned cluster.</summary>
    private async Task<bool> IsServingAsync(Identity own, TimeSpan? timeout, CancellationToken cancellation)
    {
        List<Task<RemoteCluster?>> asked = [.. own.View.Voters.Where(voter => voter.Id != own.Id)
            .Select(voter => transport.AskAsync(voter.PeerUrls, cancellation, timeout))];
        while (asked.Count > 0)
        {
            if (await asked.TakeFirstAsync().ConfigureAwait(false)
                is { Report: null or { KnowsLeader: true, IsStarting: false } } answer
                && answer.IsOf(own.View.ClusterId, own.Lineage))
            {
                return true;
            }
        }

        return false;
    }

    private async Task<BootstrapException?> JudgeAsync(Identity own, Outcome<Sighting>[] seen, CancellationToken cancellation)
    {
        Sighting? rival = await FindRivalAsync(own, seen.Select(each => each.Answer).OfType<Sighting>(), cancellation)
            .ConfigureAwait(false);
        BootstrapException? refusal = rival is not null ? TwoClusters(own, rival.Endpoint, Describe(rival))
            : FindBehindLogin(own, seen) ?? await FindSilentRivalAsync(own, seen, cancellation).ConfigureAwait(false);
        if (refusal is not null && await IsServingAsync(own, timeout: null, cancellation).ConfigureAwait(false))
        {
            (refusal, _mayRevive) = (null, false);
        }

        if (refusal is not null && !own.IsAlone && rival is { Cluster.Lineage.IsRebuilt: true })
        {
            options.Files.WriteLines(_rivalPath, rival.Endpoint.Url, rival.Endpoint.Address ?? "", Describe(rival));
        }
        else if (refusal is null && options.Files.FileExists(_rivalPath))
        {
            options.Files.Delete(_rivalPath);
            options.Files.SyncDirectory(DurableDirectories.ParentOf(_rivalPath));
        }

        return refusal;
    }

    private async Task<Sighting?> FindRivalAsync(Identity own, IEnumerable<Sighting> others, CancellationToken cancellation)
    {
        foreach (Sighting other in others)
        {
            if ((own.DiffersFrom(other.Cluster.ClusterId, other.Cluster.Lineage) || IsTwin(own, other)) && Competes(own, other)
                && !(MayGiveWay(own, other) && await LacksQuorumAsync(other, cancellation).ConfigureAwait(false)))
            {
                return other;
            }
        }

        return null;
    }

    /// <summary>
    /// The clusters that etcd's default flags make have the same ids and peer URLs, and differ only in their client URLs.
    /// </summary>
    private bool IsTwin(Identity own, Sighting other) => own.IsAlone && other.Cluster.Members is [var only] && only.Id == own.Id
        && !only.ClientUrls.Intersect(options.ClientUrls).Any();

    /// <summary>A fresh restore has no peers, and the empty members that wait for it ask for no login.</summary>
    private BootstrapException? FindBehindLogin(Identity own, Outcome<Sighting>[] seen) =>
        own.IsFreshRestore && Array.Find(seen, each => each.Error is JoinFlagException { NeedsLogin: true }) is { } locked
            ? TwoClusters(own, locked.Endpoint, "a cluster that requires a login") : null;

    /// <summary>Service managers restart a refused member, which must not take over while the restored one reboots.</summary>
    private async Task<BootstrapException?> FindSilentRivalAsync(Identity own, Outcome<Sighting>[] seen,
        CancellationToken cancellation)
    {
        if (own.IsAlone || options.Files.ReadLines(_rivalPath) is not [string url, string address, string rival, ..]
            || !settings.Urls.Contains(url))
        {
            return null;
        }

        // DNS may drop a host while it is down, and a name of its own may lead to a new address.
        Outcome<Sighting>? host = Array.Find(seen, each => each.Endpoint.Url == url && each.Endpoint.Address == address)
            ?? Array.Find(seen, each => each.Endpoint.Url == url && (address.Length == 0 || settings.Urls.Count > 1));
        if (host?.Answer is not null)
        {
            return null;
        }

        JoinEndpoint silent = host?.Endpoint ?? new JoinEndpoint(url, address);

        Outcome<WaitingMember> emptied =
            await Outcome<WaitingMember>.OfAsync(silent, at => network.DescribeAsync(at, cancellation)).ConfigureAwait(false);
        return emptied.Answer is not null ? null
            : TwoClusters(own, silent, $"{rival} when it last responded; if that cluster is gone for good, delete {_rivalPath}");
    }

    /// <summary>
    /// A cluster of one may be left over from a start without --join, so it yields to any other. A larger one must still start
    /// if an outdated URL of --join leads to an unrelated cluster.
    /// </summary>
    private bool Competes(Identity own, Sighting other) =>
        own.IsAlone || other.Cluster.Lineage is { IsRebuilt: true } || other.Lists(options.PeerUrls);

    /// <summary>Whether another cluster is no obstacle as long as it has no quorum.</summary>
    private bool MayGiveWay(Identity own, Sighting other)
    {
        // The members that a recovery has left behind stop as soon as they call the recovered one.
        if (own.Lineage?.Replaces(other.Cluster.Lineage) == true && other.Cluster.Members.Any(member => member.Id == own.Id))
        {
            return true;
        }

        // A cluster that has taken a host from this one, and does not know this member, is the newer one.
        bool isSuccessor = other.Cluster.Lineage is { IsRebuilt: true } && !other.Lists(options.PeerUrls)
            && own.View.Sorted.Any(member => member.PeerUrls.Intersect(other.PeerUrls).Any());

        // A member that is starting looks before it serves. The peers of any other leftover cannot start beside a restore.
        bool hasGrown = own is { IsAlone: false, Lineage: { IsRebuilt: true, IsComplete: true } };
        return !isSuccessor && !own.IsFreshRestore && (other.IsStarting || hasGrown);
    }

    private async Task<bool> LacksQuorumAsync(Sighting other, CancellationToken cancellation)
    {
        if (other.Cluster.Report is { KnowsLeader: false } or { IsStarting: true })
        {
            return !other.Cluster.Report.KnowsLeader;
        }

        Outcome<MemberListing> read = await Outcome<MemberListing>
            .OfAsync(other.Endpoint, at => network.ListAsync(at, isLinearizable: true, s_timeout, cancellation))
            .ConfigureAwait(false);
        return read.Error is not (null or JoinFlagException);
    }

    private BootstrapException TwoClusters(Identity own, JoinEndpoint endpoint, string other) =>
        new($"there are two clusters: {options.DataDirectory} belongs to {Describe(own.View.ClusterId, own.Lineage)}, and "
            + $"{endpoint} of --join to {other}")
        {
            Advice = "to keep this member's data, as after a restore or recovery on this host, stop all members of the other "
                + "cluster, move their data directories away, and start all members again. To keep the other cluster's data, "
                + $"{Refusals.Rejoin(options)}. Delete no directory until you have checked your keys. Only if the clusters are "
                + "meant to be separate, and share no clients, correct --join",
        };

    private sealed record Identity(ulong Id, ClusterView View, Lineage? Lineage)
    {
        public bool IsAlone => View.Members.Count <= 1;

        /// <summary>Two restores of one snapshot have matching lineages until both have run.</summary>
        public bool IsFreshRestore =>
            IsAlone && View.Members.ContainsKey(Id) && Lineage is { Origin: LineageOrigin.Restored, IsComplete: false };

        public bool DiffersFrom(ulong clusterId, Lineage? other) =>
            clusterId != View.ClusterId || Lineage.Differ(Lineage, other) || (IsFreshRestore && other is { IsComplete: true });
    }
}
