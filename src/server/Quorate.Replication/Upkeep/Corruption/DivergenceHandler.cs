using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Replication.Upkeep.Corruption;

/// <summary>
/// What a member does about a confirmed difference between its keys and a peer's: it warns, or it stops serving clients. A member
/// that has stopped serving still votes and stores entries. Its log is as good as any other, and acknowledged writes may depend
/// on it.
/// </summary>
internal sealed class DivergenceHandler(MemberContext local)
{
    private const string Override = "start it with --divergence-check=warn to make it serve again as it is";

    private readonly MemberOptions _options = local.Options;
    private readonly MemberLogger _log = local.Log;
    private readonly Fences _fences = new(local.Options, local.Log);
    private readonly Dictionary<ulong, string> _warnings = [];

    /// <summary>
    /// Keeps the member from serving clients if an earlier run recorded that it had diverged, unless its operator overrides that.
    /// </summary>
    public void Recall()
    {
        if (_fences.RecallDivergence(local.StartKind) is { } reason)
        {
            Announce(reason);
        }
    }

    /// <param name="beginning">Says where the difference began, in words such as "at revision 7".</param>
    public async Task StopServingAsync(IEnumerable<ClusterMember> majority, string beginning)
    {
        Announce($"the keys of {_options.Name} differ from those of a majority "
            + $"({string.Join(", ", majority.Select(member => member.Name))}); the difference began {beginning}. "
            + StartErrors.ReplaceDiverged(_options.Name));
        while (!_fences.TryStoreDivergence(local.Divergence.Reason!))
        {
            await _options.Time.PauseAsync(_options.ElectionTimeout, local.Ending).ConfigureAwait(false);
        }
    }

    public bool HasWarnedOf(ulong peer) => _warnings.ContainsKey(peer);

    /// <param name="outsider">
    /// Whichever of this member and <paramref name="peer"/> differs from a majority of the voters; null if no majority is known
    /// to agree.
    /// </param>
    public void Warn(ClusterMember peer, string beginning, ClusterMember? outsider)
    {
        string difference = $"the keys of {peer.Name} and {_options.Name} differ; the difference began {beginning}";
        string remedy = outsider is null
            ? "No majority of the voters is known to agree: compare the members' keys, and replace those that are wrong"
            : $"{outsider.Name} differs from a majority. {StartErrors.ReplaceDiverged(outsider.Name)}";
        _warnings[peer.Id] = $"{difference}. {remedy}";
        local.Divergence.Warnings = [.. _warnings.Values];
        _log.Warn("the keys of a peer differ from this member's", _log.Local, ("remote-peer-id", peer.HexId),
            ("error", difference), ("remedy", remedy));
    }

    /// <summary>Ends the warning about a peer, if there is one.</summary>
    public void Withdraw(ulong peer)
    {
        if (_warnings.Remove(peer))
        {
            local.Divergence.Warnings = [.. _warnings.Values];
            _log.Info("a peer no longer differs from this member, or has left", _log.Local,
                ("remote-peer-id", peer.ToString("x")));
        }
    }

    private void Announce(string reason)
    {
        local.Divergence.StopServing(reason);
        _log.Error("this member has diverged from its cluster and serves no clients", _log.Local, ("error", reason),
            ("override", Override));
    }
}
