using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Server.Replication;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Calls a member as its services do; a call has a time limit of its own, since a machine that crashes answers nothing.
/// </summary>
internal sealed class Caller(ClusterOfMachines cluster, Random random)
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(8);

    private static readonly string[] s_refusals =
    [
        EtcdErrors.Compacted.Message, EtcdErrors.FutureRevision.Message, EtcdErrors.PermissionDenied.Message,
            EtcdErrors.AuthOldRevision.Message,
        EtcdErrors.UserNameEmpty.Message, EtcdErrors.LeaseNotFound.Message,
    ];

    /// <summary>Errors that a client of a cluster with faults must live with; what happened is not known then.</summary>
    public static bool IsExpected(Exception error) =>
        error is EtcdException or TimeoutException or OperationCanceledException or IOException or ObjectDisposedException
            or SimulatedCrashException;

    /// <summary>Errors that say that nothing was done.</summary>
    public static bool IsRefusal(Exception error) => error is EtcdException && s_refusals.Contains(error.Message);

    /// <summary>A member that is up, any of them; null if none is.</summary>
    public IMember? Pick()
    {
        Machine[] up = [.. cluster.Machines.Where(machine => machine.IsServing)];
        return up.Length == 0 ? null : up[random.Next(up.Length)].Member;
    }

    public Task Sleep(TimeSpan time) => Task.Delay(time, cluster.Clock);

    /// <summary>Proposes in the name of a user, where the cluster asks for one.</summary>
    public async Task<T> Propose<T>(IMember member, InternalRaftRequest request, string user = "root")
        where T : IMessage
    {
        if (member.Auth.IsEnabled)
        {
            request.Header = new RequestHeader { Username = user, AuthRevision = member.Auth.Revision };
        }

        using var limit = new CancellationTokenSource(Patience, cluster.Clock);
        return (T)await member.ProposeAsync(request, limit.Token).AsTask().WaitAsync(Patience, cluster.Clock);
    }

    public async Task<RangeResponse> Read(IMember member, RangeRequest request)
    {
        if (!request.Serializable)
        {
            // N14: what anybody applied before the read began is applied here when it may read.
            ulong applied = cluster.Invariants.HighestApplied;
            using var limit = new CancellationTokenSource(Patience, cluster.Clock);
            await member.ReadBarrierAsync(limit.Token).AsTask().WaitAsync(Patience, cluster.Clock);
            Truth.Expect(member.AppliedIndex >= applied,
                $"{member.Id:x} reads at entry {member.AppliedIndex} where {applied} was applied before");
        }

        using RangeResult result = member.Keyspace.Range(request);
        RangeResponse response = result.ToResponse();
        response.Header ??= new ResponseHeader();
        response.Header.Revision = result.Revision;
        return response;
    }
}
