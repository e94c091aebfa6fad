using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Rules;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Keeps a member from running beside another cluster that competes for the same clients. It asks the hosts at the URLs of
/// --join, lets <see cref="RivalClusterRules"/> judge each response, and refuses the start or ends the member accordingly.
/// </summary>
internal sealed class RivalClusterGuard(JoinSettings settings, MemberOptions options, IJoinNetwork network,
    IPeerTransport transport)
{
    /// <summary>
    /// How long the checks before this member serves wait for each host of --join, which may be down or not yet started. The
    /// first start of a restored cluster of one waits for <see cref="s_timeout"/> instead.
    /// </summary>
    private static readonly TimeSpan s_briefTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The timeout for the first check whether another voter of this cluster is serving. It is short, because every restart makes
    /// this check. Before a start is refused, the check is repeated with the normal timeout.
    /// </summary>
    private static readonly TimeSpan s_firstTimeout = TimeSpan.FromMilliseconds(300);

    private readonly RivalHosts _rivals = new(settings, options, network);

    /// <summary>
    /// Whether the checks of this start have found no other voter of this member's cluster serving, as is always so in a cluster
    /// of one. Such a start might revive an abandoned cluster. It becomes false if a repeated check finds a serving voter.
    /// </summary>
    public bool IsColdStart { get; private set; }

    /// <summary>
    /// Throws if another cluster forbids this member's start. The hosts of --join are asked only if <see cref="IsColdStart"/> is
    /// set, or if the member has stopped in favour of another cluster before. Returns their answers, or none if it did not ask.
    /// </summary>
    /// <param name="forces">Whether to judge the cluster that a forced recovery is about to make of the data.</param>
    public async Task<HostState[]> CheckStartAsync(StoredState stored, bool forces, CancellationToken cancellation)
    {
        ulong id = stored.Id;
        Lineage? lineage = forces ? Lineage.Recovered(stored.Lineage, options.Random) : stored.Lineage;
        HostState own = Describe(id, stored.Applied, lineage) with
        {
            IsAboutToForce = forces,
            HasUnappliedRecovery = stored.HasUnappliedRecovery,
        };
        IsColdStart = own.IsAlone || !await IsVoterServingAsync(id, own, s_firstTimeout, cancellation).ConfigureAwait(false);
        return IsColdStart || _rivals.Exist ? await CheckAsync(id, own, cancellation).ConfigureAwait(false) : [];
    }

    /// <summary>
    /// After a cold start (see <see cref="IsColdStart"/>), checks the hosts of --join again, and then either lets the member
    /// serve clients or ends it. This member's peer port already responds when it makes the check. So if two competing clusters
    /// start at the same time, the one that checks later finds the other. One more check follows after serving has begun. It
    /// finds a cluster whose peer port was guessed wrongly or answered too slowly.
    /// </summary>
    public async Task AdmitAsync(Member member)
    {
        try
        {
            await member.Published.WaitAsync(member.Ending).ConfigureAwait(false);
            HostState own = Describe(member.Id, member.Cluster, member.Lineage) with { HasLeader = true };
            await CheckAsync(member.Id, own, member.Ending).ConfigureAwait(false);
            member.BeginServing();
            EndpointResult<HostState>[] seen = await LookAsync(own, s_timeout, member.Ending).ConfigureAwait(false);
            Enforce(member, seen.Where(each => each.Answer is { IsStarting: false }), IsColdStart);
        }
        catch (BootstrapException refusal)
        {
            member.Fail("--join leads to another cluster", refusal);
        }
    }

    /// <summary>Ends a running member if the responses of other hosts require it.</summary>
    public void Enforce(Member member, IEnumerable<EndpointResult<HostState>> seen, bool isColdStart = false)
    {
        HostState own = Describe(member.Id, member.Cluster, member.Lineage) with { HasLeader = member.LeaderId != 0 };
        (RivalDecision decision, EndpointResult<HostState> cause) = Decide(own, seen, isColdStart);
        if (decision == RivalDecision.Retire)
        {
            member.Retire(cause.Answer!.Members);
        }
        else if (decision != RivalDecision.Run)
        {
            member.Fail("--join leads to another cluster", Refuse(own, decision, cause, seen));
        }
    }

    /// <summary>
    /// Records the hosts that would keep a start of this member down. It is for a member that ends because a peer has told it of
    /// a recovery: those hosts may be out of reach again by its next start.
    /// </summary>
    public async Task RememberRivalsAsync(Member member)
    {
        HostState own = Describe(member.Id, member.Cluster, member.Lineage);
        EndpointResult<HostState>[] seen = await LookAsync(own, s_timeout, member.Ending).ConfigureAwait(false);
        if (Decide(own, seen, isColdStart: true) is (RivalDecision.GiveWay, var rival))
        {
            Remember(own, rival, seen);
        }
    }

    private static (RivalDecision, EndpointResult<HostState>) Decide(HostState own, IEnumerable<EndpointResult<HostState>> seen,
        bool isColdStart) =>
        seen.Where(each => each.Answer is not null)
            .Select(each => (RivalClusterRules.Decide(own, each.Answer!, isColdStart), each))
            .OrderByDescending(each => each.Item1).FirstOrDefault();

    private HostState Describe(ulong id, ClusterView view, Lineage? lineage) =>
        new(view.ClusterId, lineage, view.Sorted, options.PeerUrls)
        {
            Removed = view.LowestRemoved,
            ClientUrls = options.ClientUrls,
            JoinChecksum = options.JoinChecksum,
            IsUnlisted = !view.Members.ContainsKey(id),
        };

    private async Task<HostState[]> CheckAsync(ulong id, HostState own, CancellationToken cancellation)
    {
        EndpointResult<HostState>[] seen =
            await LookAsync(own, own.IsFreshRestore ? s_timeout : s_briefTimeout, cancellation).ConfigureAwait(false);
        BootstrapException? silent = await _rivals.FindAsync(own, seen, AskAsync, cancellation).ConfigureAwait(false);
        if (IsColdStart && silent is not null && Decide(own, seen, IsColdStart) is (RivalDecision.Run, _))
        {
            // An operator who has emptied the other hosts may start them together with this one.
            await options.Time.PauseAsync(s_timeout, cancellation).ConfigureAwait(false);
            seen = await LookAsync(own, s_timeout, cancellation).ConfigureAwait(false);
            silent = await _rivals.FindAsync(own, seen, AskAsync, cancellation).ConfigureAwait(false);
        }

        if (IsColdStart && (silent is not null || Decide(own, seen, IsColdStart) is ( >= RivalDecision.Refuse, _)))
        {
            IsColdStart = !await IsVoterServingAsync(id, own, timeout: null, cancellation).ConfigureAwait(false);
        }

        if (Decide(own, seen, IsColdStart) is ( >= RivalDecision.Refuse and var decision, var cause))
        {
            throw Refuse(own, decision, cause, seen);
        }

        if (IsColdStart && silent is not null)
        {
            throw silent;
        }

        _rivals.Forget();
        return [.. seen.Select(each => each.Answer).OfType<HostState>()];

        Task<HostState> AskAsync(JoinEndpoint host) =>
            new HostClusterProbe(settings, own, network, transport).AskAsync(host, s_briefTimeout, cancellation);
    }

    private async Task<bool> IsVoterServingAsync(ulong id, HostState own, TimeSpan? timeout, CancellationToken cancellation) =>
        !own.IsForcing && await transport.AskAsync(
            [.. own.Members.Where(each => !each.IsLearner && each.Id != id).SelectMany(each => each.PeerUrls)], cancellation,
            timeout, told => told.IsOf(own.ClusterId, own.Lineage) && HostState.Of(told, []).Serves)
            .ConfigureAwait(false) is not null;

    private BootstrapException Refuse(HostState own, RivalDecision decision, EndpointResult<HostState> rival,
        IEnumerable<EndpointResult<HostState>> seen)
    {
        if (decision == RivalDecision.GiveWay)
        {
            Remember(own, rival, seen);
        }

        return StartErrors.TwoClusters(options, own, $"{rival.Endpoint}", $"{rival.Answer}");
    }

    private void Remember(HostState own, EndpointResult<HostState> rival, IEnumerable<EndpointResult<HostState>> seen) =>
        _rivals.Add(seen.Where(each => each.Answer is { } host && RivalClusterRules.RemainsRival(own, host)
            && host.ClusterId == rival.Answer!.ClusterId).Prepend(rival));

    /// <summary>
    /// The client URLs of the voters that a forced recovery is about to leave. They are asked besides the hosts of --join, which
    /// may be a load balancer that leads to none of them just now.
    /// </summary>
    private static IEnumerable<string> VotersLeft(HostState own) => own.Members
        .Where(member => own.IsForcing && !member.IsLearner && !member.IsAtAnyOf(own.PeerUrls))
        .SelectMany(member => DialableUrls.Of(member.ClientUrls, member.PeerUrls))
        .Where(url => JoinEndpoint.Parse(url) is not null);

    private Task<EndpointResult<HostState>[]> LookAsync(HostState own, TimeSpan timeout, CancellationToken cancellation) =>
        EndpointResult<HostState>.OfAllAsync(network, settings.Urls.Concat(VotersLeft(own)).Except(options.ClientUrls),
            endpoint => new HostClusterProbe(settings, own, network, transport).AskAsync(endpoint, timeout, cancellation),
            cancellation,
            endpoint => !endpoint.IsAmong(options.ClientUrls));
}
