using Quorate.Replication.Membership;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Joining;

/// <summary>
/// Keeps a member with data from bringing its cluster up while another one runs at the URLs of --join, as after a restore that
/// some hosts have missed. It never refuses a member whose own cluster has a leader.
/// </summary>
internal sealed class SplitCheck(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
{
    /// <summary>Members that start together wait this long for each other. The second look finds a slower cluster.</summary>
    private static readonly TimeSpan s_briefTimeout = TimeSpan.FromSeconds(1);

    /// <summary>For the question that spares an ordinary restart all others. Before a refusal, it is asked again.</summary>
    private static readonly TimeSpan s_shortcutTimeout = TimeSpan.FromMilliseconds(300);

    private readonly ClusterFinder _finder = new(network, transport);
    private bool _needsSecondLook;

    private IEnumerable<string> Urls => settings.Urls.Except(options.ClientUrls);

    /// <summary>Throws if the member must not start. Returns the responses at the URLs of --join, if it had to ask.</summary>
    public async Task<List<MemberListing>> CheckStartAsync(ulong id, ClusterView view, Lineage? lineage,
        CancellationToken cancellation)
    {
        var own = new Identity(id, view, lineage);
        if (!own.IsAlone && await HasLeaderAsync(own, s_shortcutTimeout, cancellation).ConfigureAwait(false))
        {
            return [];
        }

        _needsSecondLook = true;
        (List<MemberListing> answers, List<Outcome<MemberListing>> failures) =
            await _finder.AskAllAsync(Urls, cancellation, own.IsAlone ? null : s_briefTimeout).ConfigureAwait(false);
        if ((await FindRefusalAsync(own, answers, cancellation).ConfigureAwait(false)
            ?? await FindBehindLoginAsync(own, failures, cancellation).ConfigureAwait(false)) is { } refusal)
        {
            _needsSecondLook = false;
            return await HasLeaderAsync(own, timeout: null, cancellation).ConfigureAwait(false) ? answers : throw refusal;
        }

        return answers;
    }

    /// <summary>
    /// Clusters that start at the same time do not find each other before they serve, so they look again then. Returns why a
    /// member that has become ready must stop; null if it may run.
    /// </summary>
    public async Task<BootstrapException?> LookAgainAsync(Member member)
    {
        var own = new Identity(member.Id, member.Cluster, member.Lineage);
        if (!_needsSecondLook && !own.IsAlone)
        {
            return null;
        }

        _needsSecondLook = false;
        (List<MemberListing> answers, List<Outcome<MemberListing>> failures) =
            await _finder.AskAllAsync(Urls, member.Ending).ConfigureAwait(false);

        // The clusters that etcd's default flags make have the same ids and peer URLs, and differ only in their client URLs.
        return own.IsAlone && answers.Find(answer => answer.Sender?.Id == member.Id
            && !answer.Members.Any(each => each.ClientUrls.Intersect(options.ClientUrls).Any())) is { } twin
            ? TwoClusters(own, twin.Endpoint, Describe(twin.ClusterId, lineage: null))
            : await FindRefusalAsync(own, answers, member.Ending).ConfigureAwait(false)
                ?? await FindBehindLoginAsync(own, own.IsAlone ? [] : failures, member.Ending).ConfigureAwait(false);
    }

    private static string Describe(ulong clusterId, Lineage? lineage) =>
        lineage is null ? $"cluster {clusterId:x}" : $"cluster {clusterId:x} (lineage {lineage})";

    /// <summary>Whether another voter knows a leader, or may. If not, this start could revive an abandoned cluster.</summary>
    private async Task<bool> HasLeaderAsync(Identity own, TimeSpan? timeout, CancellationToken cancellation)
    {
        List<Task<RemoteCluster?>> asked = [.. own.View.Voters.Where(voter => voter.Id != own.Id)
            .Select(voter => transport.AskAsync(voter.PeerUrls, cancellation, timeout))];
        while (asked.Count > 0)
        {
            if (await asked.TakeFirstAsync().ConfigureAwait(false) is { Report: null or { KnowsLeader: true } } answer
                && answer.IsOf(own.View.ClusterId, own.Lineage))
            {
                return true;
            }
        }

        return false;
    }

    private async Task<BootstrapException?> FindRefusalAsync(Identity own, List<MemberListing> answers,
        CancellationToken cancellation)
    {
        Lineage?[] lineages = await _finder.AskLineagesAsync(answers, cancellation).ConfigureAwait(false);
        foreach ((MemberListing other, Lineage? lineage) in answers.Zip(lineages))
        {
            if (own.DiffersFrom(other.ClusterId, lineage) && Competes(own, other, lineage)
                && !await GivesWayAsync(own, other, lineage, cancellation).ConfigureAwait(false))
            {
                return TwoClusters(own, other.Endpoint, Describe(other.ClusterId, lineage));
            }
        }

        return null;
    }

    /// <summary>Finds another cluster that does not list its members, because this member cannot log in.</summary>
    private async Task<BootstrapException?> FindBehindLoginAsync(Identity own, List<Outcome<MemberListing>> failures,
        CancellationToken cancellation)
    {
        if (failures.Find(each => each.Error is JoinFlagException { NeedsLogin: true }) is not { } locked)
        {
            return null;
        }

        // Peer ports need no login. A fresh restore has no peers, and the empty members that wait for it ask for none.
        RemoteCluster?[] peers = await Task.WhenAll(own.View.Voters.Where(voter => voter.Id != own.Id)
            .Select(voter => transport.AskAsync(voter.PeerUrls, cancellation, s_briefTimeout))).ConfigureAwait(false);
        bool isOther = own.IsFreshRestore || peers.Any(peer => peer is { Lineage.IsRebuilt: true, Report.KnowsLeader: true }
            && own.DiffersFrom(peer.ClusterId, peer.Lineage));
        return isOther ? TwoClusters(own, locked.Endpoint, "a cluster that requires a login") : null;
    }

    /// <summary>
    /// A cluster of one may be left over from a start without --join, so it yields to any other. A larger one must still start
    /// if an outdated URL of --join leads to an unrelated cluster.
    /// </summary>
    private bool Competes(Identity own, MemberListing other, Lineage? lineage) => own.IsAlone || lineage is { IsRebuilt: true }
        || other.Members.Any(member => member.PeerUrls.Intersect(options.PeerUrls).Any());

    /// <summary>
    /// Members that a recovery has left without a quorum stop as soon as they call the recovered one. And a restored cluster that
    /// has grown again is not held down by a leftover without a quorum, whose peers cannot start beside it.
    /// </summary>
    private async Task<bool> GivesWayAsync(Identity own, MemberListing other, Lineage? lineage, CancellationToken cancellation)
    {
        bool isEstablished = own is { IsAlone: false, Lineage: { IsRebuilt: true, IsComplete: true } };
        if (!isEstablished && (own.Lineage?.Replaces(lineage) != true || other.Members.All(member => member.Id != own.Id)))
        {
            return false;
        }

        try
        {
            await _finder.ListAsync([other], cancellation).ConfigureAwait(false);
            return false;
        }
        catch (WaitException)
        {
            return true;
        }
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
