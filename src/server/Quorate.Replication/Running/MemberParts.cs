using Quorate.Replication.Applying;
using Quorate.Replication.Requests;
using Quorate.Replication.Spares;
using Quorate.Replication.Starting;
using Quorate.Replication.Upkeep;
using Quorate.Replication.Upkeep.Corruption;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage;

namespace Quorate.Replication.Running;

/// <summary>
/// The parts of a member, as <see cref="MemberFactory"/> has connected them, and the order of start and stop.
/// </summary>
internal sealed class MemberParts
{
    public required MemberContext Local { get; init; }

    public required ReplicatedState ReplicatedState { get; init; }

    public required MemberWorkers Workers { get; init; }

    public required LoopOwner LoopOwner { get; init; }

    public required PeerConnections Peers { get; init; }

    public required Proposer Proposer { get; init; }

    public required ReadBarrier Reads { get; init; }

    public required MembershipRequests MembershipRequests { get; init; }

    public required SpareOffers SpareOffers { get; init; }

    public required LeadershipTransfer Leadership { get; init; }

    public required LeaseRequests Leases { get; init; }

    public required DatabaseMaintenance Maintenance { get; init; }

    public required ProgressMonitor Progress { get; init; }

    public required TickTasks TickTasks { get; init; }

    public required Admission Admission { get; init; }

    public required Removal Removal { get; init; }

    public required NoSpaceAlarm NoSpaceAlarm { get; init; }

    public required PeerChecks PeerChecks { get; init; }

    public required DivergenceCheck DivergenceCheck { get; init; }

    /// <param name="remotes">Members that peers have reported to a joining member.</param>
    public void Start(IPeerHandler handler, IReadOnlyList<ClusterMember> remotes)
    {
        Peers.Start(handler, remotes);
        string version = Local.Cluster.Version is { } known ? known.ToString(2) : "to_be_decided";
        Local.Log.Info("starting etcd server", Local.Log.Local, ("local-server-version", Local.AdvertisedVersion),
            ("cluster-version", version));
        Workers.Start();
        TickTasks.Start();
        if (Local.Cluster.Removed.Contains(Local.Id))
        {
            // The member stopped before the others knew of its removal.
            Removal.BeginEnd(TimeSpan.Zero);
        }

        Local.Supervisor.Run("peer-checks", PeerChecks.RunAsync, Local.Ending);
        DivergenceCheck.Start();
        Local.Lifetime.SetRunning();
    }

    public async Task CloseAsync()
    {
        Workers.Stop();
        new Fences(Local.Options, Local.Log).StoreFailure(Local, Workers.Loop.Node.Leader);
        if (Local.Lifetime.Failure is IOException or StorageException or UnauthorizedAccessException)
        {
            await Removal.CheckAfterFileErrorAsync().ConfigureAwait(false);
        }

        await Local.Transport.StopAsync().ConfigureAwait(false);
        await DivergenceCheck.Ended.ConfigureAwait(false);
        ReplicatedState.Backend.Dispose();
    }
}
