using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Applying;

/// <summary>Notices keys of etcd's v2 API, which Quorate does not store, in what the applier receives.</summary>
internal sealed class V2KeysGuard(MemberContext local, ClusterStore cluster)
{
    private bool _hasReported;

    /// <summary>
    /// Stops a joining member, or logs the loss on a serving one, if an entry writes a key of the v2 API. It does nothing if the
    /// operator has agreed to lose such keys.
    /// </summary>
    public void Check(in Entry entry)
    {
        if (!local.Options.DropsV2Keys && V2DataDetector.AreWrittenBy(entry))
        {
            StopOrReport("the cluster's log", entry.Index);
        }
    }

    public void Check(Snapshot snapshot)
    {
        if (!local.Options.DropsV2Keys && V2DataDetector.AreIn(snapshot))
        {
            StopOrReport("the leader's snapshot", snapshot.Metadata.Index);
        }
    }

    /// <summary>
    /// Reacts to v2 data that this member cannot store. A member that is still joining stops with an error. One that already
    /// serves only logs the loss, because otherwise a single v2 write to a member of etcd would stop all Quorate members at once.
    /// </summary>
    private void StopOrReport(string place, ulong index)
    {
        if (cluster.View.StatusOf(local.Id) != MemberIdStatus.Started)
        {
            throw new MemberFailedException(V2DataDetector.Refusal(place));
        }

        if (!_hasReported)
        {
            _hasReported = true;
            local.Options.Record.V2Loss.Write();
            local.Log.Error(
                "ignored a write of the v2 API: this member lacks the key, and its snapshots delete it on other members",
                ("found-in", place), ("index", index), ("remedy", V2DataDetector.Remedy));
        }
    }
}
