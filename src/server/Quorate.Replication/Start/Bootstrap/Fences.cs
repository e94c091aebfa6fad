using Quorate.Raft.Verification;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Stores and checks fences. A fence is a reason, recorded in the data directory, why a member must not start or must not serve
/// clients. It has to be on disk, because a service manager restarts a failed member at once, and the peer that revealed the
/// problem may be down by then. Fences are kept where earlier releases look for them, so they also hold after a rollback: a
/// reason not to start follows the first line of <c>member/history</c>, and a reason not to serve clients is in
/// <c>member/diverged</c>.
/// </summary>
internal sealed class Fences(MemberOptions options, MemberLogger log)
{
    public const string NotStored = "failed to record that this member must not serve; do not restart it";

    private readonly LineageFile _lineage = options.Record.Lineage;
    private readonly MarkerFile _diverged = options.Record.Divergence;

    public bool ForbidStart => _lineage.ReadFence() is not null;

    /// <summary>Rewrites a damaged <c>member/history</c>. That would lift a fence, so there must be none.</summary>
    public void RepairHistory()
    {
        if (_lineage.IsDamaged)
        {
            log.Warn("member/history is damaged; this member learns what is lost from its peers", ("kept", $"{_lineage.Read()}"));
            log.TryStore("failed to repair member/history", () => _lineage.Write(_lineage.Read()));
        }
    }

    /// <summary>
    /// Returns the recorded reason why the member must not serve clients; null if there is none. It deletes the record and
    /// returns null at a first start, with --force-new-cluster, or if --divergence-check is not "stop".
    /// </summary>
    public string? RecallDivergence(StartKind start)
    {
        if (_diverged.Read() is not [string reason, ..])
        {
            return null;
        }

        if (start == StartKind.Restart && options.DivergenceMode == DivergenceMode.Stop)
        {
            return reason.Length > 0 ? reason
                : $"the keys of this member differ from those of a majority. {StartErrors.ReplaceDiverged(options.Name)}";
        }

        _diverged.Delete();
        log.Warn("this member serves clients again, although it had diverged", log.Local, ("earlier-error", reason));
        return null;
    }

    /// <summary>
    /// Records that this member has diverged, and returns whether that succeeded. It first creates an empty file, which may still
    /// fit on a full disk and already counts as a fence, and then adds the reason.
    /// </summary>
    public bool TryStoreDivergence(string reason) => (_diverged.Exists || log.TryStore(NotStored, () => _diverged.Write()))
        && log.TryStore(NotStored, () => _diverged.Write(reason));

    /// <summary>
    /// Records a fence if the member has failed in a way that a restart must not hide: it has lost acknowledged entries, or has
    /// bootstrapped a second cluster. Call it after the loops have stopped.
    /// </summary>
    public void StoreFailure(MemberContext local, ulong leader)
    {
        // A leader's claim that this member has lost entries is proof only if both have the same lineage. A Go leader does not
        // tell its lineage. If it had missed a restore, it would still lead the old cluster, and its claims would fence all
        // restored members. So a restored or recovered member (IsRebuilt) believes only a leader that runs Quorate, which
        // HonoursProposalTerms shows, or one that has published itself in the new cluster, and so has not missed the restore.
        bool hasLeaderJoined = local.Lineage is { IsComplete: true }
            && local.Cluster.Members.GetValueOrDefault(leader) is { HasPublished: true };
        bool isProven = local.Lineage is not { IsRebuilt: true } || hasLeaderJoined
            || local.Transport.HonoursProposalTerms(leader);
        Exception? failure = local.Lifetime.Failure;
        string? advice = failure switch
        {
            // A member with --join that has applied nothing needs no fence, because it discards its log and joins with a new id.
            RaftFatalException { LogLacksEntries: true } when isProven && !(options.UsesJoin && local.AppliedIndex == 0)
                => StartErrors.DescribeLostEntries(local.Id, options),
            BootstrapException { IsSecondCluster: true } refusal => refusal.Advice,
            _ => null,
        };
        if (advice is not null)
        {
            log.TryStore(NotStored, () => _lineage.Write(local.Lineage, advice, failure!.Message));
        }
    }
}
