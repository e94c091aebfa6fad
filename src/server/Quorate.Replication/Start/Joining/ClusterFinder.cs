using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Finds the cluster behind client URLs, and its present members. Throws a <see cref="JoinWaitException"/> if it cannot tell.
/// </summary>
internal sealed class ClusterFinder(IJoinNetwork network, IPeerTransport transport)
{
    /// <summary>
    /// Once in this many calls of <see cref="AskAllAsync"/>, all endpoints get the full timeout instead of
    /// <see cref="s_shortTimeout"/>, because one that has failed may only be slow.
    /// </summary>
    private const int PatientLooks = 16;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The timeout for an endpoint that failed in the last round while others answered. It is short, so that a dead host does not
    /// slow down every step of joining.
    /// </summary>
    private static readonly TimeSpan s_shortTimeout = TimeSpan.FromMilliseconds(300);

    /// <summary>The timeout at an endpoint that has just answered, and so is more likely slow than dead.</summary>
    private static readonly TimeSpan s_quorumTimeout = TimeSpan.FromSeconds(10);

    private HashSet<JoinEndpoint> _failed = [];
    private MemberListing? _last;
    private int _looks;
    private int _turn;

    /// <summary>Returns the answers of all members at the URLs, and why the other addresses gave none.</summary>
    /// <param name="selects">
    /// Returns whether an address is to be asked; null asks all. A member that is starting excludes its own address, where it
    /// would wait in vain.
    /// </param>
    public async Task<(List<MemberListing> Answers, List<EndpointResult<MemberListing>> Failures)> AskAllAsync(
        IEnumerable<string> urls, CancellationToken cancellation, Func<JoinEndpoint, bool>? selects = null)
    {
        HashSet<JoinEndpoint> failed = ++_looks % PatientLooks == 0 ? [] : _failed;
        EndpointResult<MemberListing>[] outcomes = await EndpointResult<MemberListing>.OfAllAsync(network, urls, endpoint =>
            network.ListAsync(endpoint, isLinearizable: false, failed.Contains(endpoint) ? s_shortTimeout : s_timeout,
                cancellation), cancellation, selects).ConfigureAwait(false);
        List<MemberListing> answers = [.. outcomes.Select(each => each.Answer).OfType<MemberListing>()];
        _failed = answers.Count == 0 ? [] : [.. outcomes.Where(each => each.Answer is null).Select(each => each.Endpoint)];
        return (answers, [.. outcomes.Where(each => each.Answer is null)]);
    }

    /// <summary>
    /// Asks the members of the last known member list, and returns the answers from the same cluster. This finds the cluster
    /// again if all members at the URLs of --join were replaced while this member was waiting.
    /// </summary>
    /// <param name="asked">The URLs that have given no answer.</param>
    public async Task<List<MemberListing>> AskLastListedAsync(IEnumerable<string> asked, CancellationToken cancellation)
    {
        if (_last is not { } last)
        {
            return [];
        }

        IEnumerable<string> urls = last.Members.SelectMany(member => member.ClientUrls).Except(asked);
        return (await AskAllAsync(urls, cancellation).ConfigureAwait(false)).Answers
            .FindAll(answer => answer.ClusterId == last.ClusterId);
    }

    public async Task CheckOneClusterAsync(List<MemberListing> answers, CancellationToken cancellation)
    {
        if (answers.Find(answer => answer.ClusterId != answers[0].ClusterId) is { } other)
        {
            throw new BootstrapException($"--join leads to two clusters: {answers[0].Endpoint} belongs to cluster "
                + $"{answers[0].ClusterId:x}, and {other.Endpoint} to cluster {other.ClusterId:x}")
            {
                Advice = "list only the members of one cluster in --join, or stop the cluster that you do not want",
            };
        }

        // Equal cluster ids do not rule out two clusters, such as an original and its restored copy; only their lineages differ.
        // If all members that answered list each other, skip that comparison: ConfirmAsync makes it for the voters.
        if (answers.TrueForAll(answer => answers.TrueForAll(each => each.Members.Any(member =>
            member.PeerUrls.SequenceEqual(answer.Sender?.PeerUrls ?? [])))))
        {
            return;
        }

        CheckOneLineage(await Task.WhenAll(answers.Select(async each => ($"{each.Endpoint}",
            (await each.AskSenderAsync(transport, cancellation).ConfigureAwait(false)).Lineage))).ConfigureAwait(false));
    }

    /// <summary>
    /// Reads the member list with a linearizable request. Each call asks the next of the members that have answered, so that one
    /// which is cut off from the quorum does not block joining.
    /// </summary>
    public async Task<MemberListing> ListAsync(List<MemberListing> answers, CancellationToken cancellation)
    {
        MemberListing chosen = answers[_turn++ % answers.Count];
        try
        {
            MemberListing listing = await network.ListAsync(chosen.Endpoint, isLinearizable: true, s_quorumTimeout, cancellation)
                .ConfigureAwait(false);
            return _last = listing.ClusterId == chosen.ClusterId ? listing with { Responders = answers }
                : throw NoQuorum($"{chosen.Endpoint} has changed its cluster");
        }
        catch (EtcdException error)
        {
            throw NoQuorum($"{chosen.Endpoint}: {error.Message}");
        }
    }

    /// <summary>
    /// Asks the voters at their peer ports, and checks that a majority of them describes the concerned member just as
    /// <paramref name="listing"/> does; throws a <see cref="JoinWaitException"/> if not. The listing alone may be outdated,
    /// because etcd 3.4 answers MemberList without a quorum. The check also shows that the voters accept this member's peer
    /// certificate. Returns the voters that agree, with their answers.
    /// </summary>
    /// <param name="isConcerned">
    /// Selects the concerned member. If the listing has no such member, a voter agrees by not listing one either.
    /// </param>
    public async Task<List<(ClusterMember Voter, RemoteCluster Answer)>> ConfirmAsync(MemberListing listing,
        Func<ClusterMember, bool> isConcerned, CancellationToken cancellation)
    {
        string Describe(IEnumerable<ClusterMember> members) =>
            string.Join(' ', members.Where(isConcerned).OrderBy(member => member.Id).Select(member => member.Describe()));

        ClusterMember[] voters = [.. listing.Members.Where(member => !member.IsLearner)];
        RemoteCluster?[] answers =
            await Task.WhenAll(voters.Select(voter => transport.AskAsync(voter.PeerUrls, cancellation))).ConfigureAwait(false);
        List<(ClusterMember Voter, RemoteCluster Answer)> agreeing = [];
        List<string> faults = [];
        CheckOneLineage([.. voters.Zip(answers).Where(each => each.Second?.ClusterId == listing.ClusterId)
            .Select(each => (each.First.Label, each.Second!.Lineage))]);
        foreach ((ClusterMember voter, RemoteCluster? answer) in voters.Zip(answers))
        {
            if (answer?.ClusterId != listing.ClusterId)
            {
                faults.Add($"{voter.Label}: {transport.LastFailureOf(voter.PeerUrls) ?? "no response from this cluster"}");
            }
            else if (answer.IsFromPeerOf(voter.Id))
            {
                faults.Add($"{voter.Label}: another member responds at its address");
            }
            else if (Describe(answer.Members) == Describe(listing.Members))
            {
                agreeing.Add((voter, answer));
            }
            else
            {
                faults.Add($"{voter.Label} has a different member list");
            }
        }

        if (voters.Where((voter, index) => answers[index] is null && transport.WasTlsRefused(voter.PeerUrls)).Count()
            >= Majority.Of(voters.Length))
        {
            throw JoinWaitException.ForOperator("TLS with the peer URLs of the voters fails",
                string.Join("; ", faults), "give this member the cluster's CA in --peer-trusted-ca-file, and a certificate of "
                + "that CA for its own host in --peer-cert-file, valid for servers and clients");
        }

        return agreeing.Count >= Majority.Of(voters.Length) ? agreeing
            : throw new JoinWaitException("waiting for a majority of the voters to respond at their peer URLs",
                string.Join("; ", faults),
                voters.All(voter => voter.PeerUrls.AreOnLoopback()) && network.IsOnOtherHost(listing.Endpoint)
                    ? $"{MemberSettingsCheck.Loopback}: restart the voters with --join and without URLs on localhost"
                    : voters.Where((_, index) => answers[index] is null)
                        .Select(voter => transport.AdviseOn(voter.Id, voter.PeerUrls))
                        .FirstOrDefault(advice => advice is not null)
                        ?? "check the firewall and this member's --peer-* certificates");
    }

    /// <summary>
    /// Asks a member for the minor version of its cluster, and returns the member's own version if that of the cluster is not
    /// decided yet. Returns null if the member reports no usable version.
    /// </summary>
    public async Task<Version?> AskVersionAsync(ClusterMember member, CancellationToken cancellation)
    {
        if (await transport.GetVersionAsync(member, cancellation).ConfigureAwait(false) is not { } told)
        {
            return null;
        }

        // The cluster version is missing, or is the placeholder 3.0, until the leader has learned the versions of all members.
        return EtcdVersion.ParseMinor(told.Cluster) is { Minor: > 0 } decided ? decided : EtcdVersion.ParseMinor(told.Server);
    }

    /// <summary>
    /// Awaits a request that changes the membership, and turns its failure into a <see cref="JoinWaitException"/>. The change may
    /// have been made all the same; the next step finds that out from the member list.
    /// </summary>
    /// <param name="waitsFor">The message that is logged while the cluster refuses the change.</param>
    public static async Task ChangeAsync(Task change, string waitsFor)
    {
        try
        {
            await change.ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw new JoinWaitException(waitsFor, error.Message, error.Advice);
        }
    }

    private static void CheckOneLineage((string Name, Lineage? Lineage)[] members)
    {
        (string name, Lineage? first) = Array.Find(members, each => each.Lineage is not null);
        if (Array.Find(members, each => Lineage.Differ(first, each.Lineage)) is (string other, { } second))
        {
            throw new JoinWaitException("waiting, because there are two clusters with the same id",
                $"{name} has lineage {first}, and {other} {second}", Lineage.Advice);
        }
    }

    private static JoinWaitException NoQuorum(string cause) =>
        new("waiting for the cluster to have a quorum", $"no quorum has confirmed the member list ({cause})",
            mayLackQuorum: true);
}
