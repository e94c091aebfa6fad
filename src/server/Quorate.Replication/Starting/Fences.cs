using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Starting;

/// <summary>
/// The stored reasons why a member must not vote or serve. A service manager restarts it at once, and by then the peer that had
/// the evidence may be down. They are where earlier releases look for them, so they also hold after a rollback: a reason not to
/// start follows the first line of <c>member/history</c>, and a reason not to serve clients is in <c>member/diverged</c>.
/// </summary>
internal sealed class Fences(MemberOptions options, MemberLog log)
{
    public const string NotStored = "failed to record that this member must not serve; do not restart it";

    private readonly LineageFile _lineage = options.Record.Lineage;
    private readonly MarkerFile _diverged = options.Record.Divergence;

    /// <summary>Throws if the member must not run with its log.</summary>
    public void CheckRestart()
    {
        if (!options.ForceNewCluster && _lineage.ReadFence() is var (advice, error))
        {
            throw new BootstrapException(error is { Length: > 0 } ? error : Refusals.SecondCluster) { Advice = advice };
        }

        if (!options.ForceNewCluster && _lineage.IsDamaged)
        {
            log.Warn("member/history is damaged; this member learns what is lost from its peers", ("kept", $"{_lineage.Read()}"));
            log.TryStore("failed to repair member/history", () => _lineage.Write(_lineage.Read()));
        }
    }

    /// <summary>Returns why the member must not serve clients; null if it may, or if its flags lift the fence.</summary>
    public string? RecallDivergence(bool isRestart)
    {
        if (_diverged.Read() is not [string reason, ..])
        {
            return null;
        }

        if (isRestart && !options.ForceNewCluster && options.DivergenceMode == DivergenceMode.Stop)
        {
            return reason.Length > 0 ? reason
                : $"the keys of this member differ from those of a majority. {Refusals.ReplaceDiverged(options.Name)}";
        }

        _diverged.Delete();
        log.Warn("this member serves clients again, although it had diverged", log.Local, ("earlier-error", reason));
        return null;
    }

    /// <summary>On a full disk, an empty file may still fit, and it is a fence too.</summary>
    public bool TryStoreDivergence(string reason) => (_diverged.Exists || log.TryStore(NotStored, () => _diverged.Write()))
        && log.TryStore(NotStored, () => _diverged.Write(reason));

    /// <summary>Stores the failure of a member whose loops have stopped, if a restart does not cure it.</summary>
    public void StoreFailure(MemberContext local, ulong leader)
    {
        // A Go leader names no lineage. One that slept through a restore would fence all restored members.
        bool isProven = local.Lineage is not { IsRebuilt: true } || local.Transport.HonoursProposalTerms(leader);
        Exception? failure = local.Lifetime.Failure;
        string? advice = failure switch
        {
            // With --join, a member that has applied nothing discards its log and takes a new id.
            RaftFatalException { LogLacksEntries: true } when isProven && !(options.UsesJoin && local.AppliedIndex == 0)
                => Refusals.DescribeLostEntries(local.Id, options),
            BootstrapException { IsSecondCluster: true } refusal => refusal.Advice,
            _ => null,
        };
        if (advice is not null)
        {
            log.TryStore(NotStored, () => _lineage.Write(local.Lineage, advice, failure!.Message));
        }
    }
}
