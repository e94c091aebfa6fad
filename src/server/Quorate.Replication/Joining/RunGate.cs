using Quorate.Protocol;
using Quorate.Replication.Lifecycle;
using Quorate.Replication.Membership;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Replication.Joining;

/// <summary>Asks the hosts behind --join, and carries out what <see cref="RunRules"/> makes of their responses.</summary>
internal sealed class RunGate(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
{
    /// <summary>A cold start waits this long for a host that is down, or not yet started.</summary>
    private static readonly TimeSpan s_briefTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>Every restart asks whether a voter serves, so it waits only briefly. It asks again before a refusal.</summary>
    private static readonly TimeSpan s_firstTimeout = TimeSpan.FromMilliseconds(300);

    private readonly MarkerFile _rival = options.Record.Rival;

    /// <summary>Whether no voter was serving when this member started, so that it might revive an abandoned cluster.</summary>
    public bool IsColdStart { get; private set; }

    /// <summary>Throws if the member must not start. Returns the hosts behind --join, if it had to ask them.</summary>
    public async Task<HostState[]> CheckStartAsync(ulong id, ClusterView view, Lineage? lineage, CancellationToken cancellation)
    {
        HostState own = Describe(view, lineage);
        IsColdStart = own.IsAlone || !await IsVoterServingAsync(id, own, s_firstTimeout, cancellation).ConfigureAwait(false);
        return IsColdStart || _rival.Exists ? await CheckAsync(id, own, cancellation).ConfigureAwait(false) : [];
    }

    /// <summary>
    /// Lets a member serve after a cold start, or ends it. Its peer port responds before it looks, so of two clusters that start
    /// together, at least one finds the other. A last look finds one whose peer port was not guessed, or was too slow.
    /// </summary>
    public async Task AdmitAsync(Member member)
    {
        try
        {
            await member.Published.WaitAsync(member.Ending).ConfigureAwait(false);
            HostState own = Describe(member.Cluster, member.Lineage) with { HasLeader = true };
            await CheckAsync(member.Id, own, member.Ending).ConfigureAwait(false);
            member.BeginServing();
            Outcome<HostState>[] seen = await LookAsync(own, s_timeout, member.Ending).ConfigureAwait(false);
            Enforce(member, seen.Where(each => each.Answer is { IsStarting: false }), IsColdStart);
        }
        catch (BootstrapException refusal)
        {
            member.Fail("--join leads to another cluster", refusal);
        }
    }

    /// <summary>Ends a running member if the responses of other hosts require it.</summary>
    public void Enforce(Member member, IEnumerable<Outcome<HostState>> seen, bool isColdStart = false)
    {
        HostState own = Describe(member.Cluster, member.Lineage) with { HasLeader = member.LeaderId != 0 };
        (Ruling ruling, Outcome<HostState> cause) = Decide(own, seen, isColdStart);
        if (ruling == Ruling.Retire)
        {
            member.Retire(cause.Answer!.Members);
        }
        else if (ruling != Ruling.Run)
        {
            member.Fail("--join leads to another cluster", Refuse(own, ruling, cause));
        }
    }

    private static (Ruling, Outcome<HostState>) Decide(HostState own, IEnumerable<Outcome<HostState>> seen, bool isColdStart) =>
        seen.Where(each => each.Answer is not null).Select(each => (RunRules.Decide(own, each.Answer!, isColdStart), each))
            .OrderByDescending(each => each.Item1).FirstOrDefault();

    private HostState Describe(ClusterView view, Lineage? lineage) => new(view.ClusterId, lineage, view.Sorted, options.PeerUrls)
    {
        Removed = view.LowestRemoved,
        ClientUrls = options.ClientUrls,
        JoinChecksum = options.JoinChecksum,
    };

    private async Task<HostState[]> CheckAsync(ulong id, HostState own, CancellationToken cancellation)
    {
        Outcome<HostState>[] seen =
            await LookAsync(own, own.IsFreshRestore ? s_timeout : s_briefTimeout, cancellation).ConfigureAwait(false);
        BootstrapException? silent = await FindSilentRivalAsync(own, seen, cancellation).ConfigureAwait(false);
        if (IsColdStart && (silent is not null || Decide(own, seen, IsColdStart) is ( >= Ruling.Refuse, _)))
        {
            IsColdStart = !await IsVoterServingAsync(id, own, timeout: null, cancellation).ConfigureAwait(false);
        }

        if (Decide(own, seen, IsColdStart) is ( >= Ruling.Refuse and var ruling, var cause))
        {
            throw Refuse(own, ruling, cause);
        }

        if (IsColdStart && silent is not null)
        {
            throw silent;
        }

        _rival.Delete();
        return [.. seen.Select(each => each.Answer).OfType<HostState>()];
    }

    private async Task<bool> IsVoterServingAsync(ulong id, HostState own, TimeSpan? timeout, CancellationToken cancellation) =>
        await transport.AskAsync(
            [.. own.Members.Where(each => !each.IsLearner && each.Id != id).SelectMany(each => each.PeerUrls)], cancellation,
            timeout, told => told.IsOf(own.ClusterId, own.Lineage) && HostState.Of(told, []).Serves)
            .ConfigureAwait(false) is not null;

    private BootstrapException Refuse(HostState own, Ruling ruling, Outcome<HostState> rival)
    {
        if (ruling == Ruling.GiveWay && !own.IsAlone)
        {
            new MemberLog(options.Log).TryStore(Fences.NotStored,
                () => _rival.Write(rival.Endpoint.Url, rival.Endpoint.Address ?? "", $"{rival.Answer}"));
        }

        return Refusals.TwoClusters(options, $"{own}", $"{rival.Endpoint}", $"{rival.Answer}");
    }

    /// <summary>Returns a refusal if the host to which this member has given way responds neither with data nor empty.</summary>
    private async Task<BootstrapException?> FindSilentRivalAsync(HostState own, Outcome<HostState>[] seen,
        CancellationToken cancellation)
    {
        if (own.IsAlone || _rival.Read() is not [string url, string address, string rival, ..] || !settings.Urls.Contains(url))
        {
            return null;
        }

        // DNS may drop a host while it is down, and a name of its own may lead to a new address.
        Outcome<HostState>? host = Array.Find(seen, each => each.Endpoint.Url == url && each.Endpoint.Address == address)
            ?? Array.Find(seen, each => each.Endpoint.Url == url && (address.Length == 0 || settings.Urls.Count > 1));
        JoinEndpoint endpoint = host?.Endpoint ?? new JoinEndpoint(url, address);
        bool responds = host?.Answer is { ClusterId: not 0 } || await Outcome<WaitingMember>
            .OfAsync(endpoint, at => network.DescribeAsync(at, cancellation)).ConfigureAwait(false) is { Answer: not null };
        return responds ? null : Refusals.TwoClusters(options, $"{own}", $"{endpoint}",
            $"{rival} when it last responded; if that cluster is gone for good, delete {_rival.Path}");
    }

    private Task<Outcome<HostState>[]> LookAsync(HostState own, TimeSpan timeout, CancellationToken cancellation) =>
        Outcome<HostState>.OfAllAsync(network, settings.Urls.Except(options.ClientUrls),
            endpoint => new HostProbe(settings, own, network, transport).AskAsync(endpoint, timeout, cancellation), cancellation,
            endpoint => !endpoint.IsAmong(options.ClientUrls));
}
