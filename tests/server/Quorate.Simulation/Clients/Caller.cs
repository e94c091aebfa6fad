using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Calls a simulated member directly, as the server's gRPC services would. Each call has its own timeout, because a crashed
/// machine never responds.
/// </summary>
internal sealed class Caller(ClusterOfMachines cluster, Random random)
{
    public static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(8);

    /// <summary>
    /// Whether this error is normal during faults. After such an error, the request may or may not have taken effect.
    /// </summary>
    public static bool IsExpected(Exception error) =>
        error is EtcdException or TimeoutException or OperationCanceledException or IOException or ObjectDisposedException
            or SimulatedCrashException;

    /// <summary>Whether this error guarantees that the request had no effect.</summary>
    public static bool IsRefusal(Exception error) => error is EtcdException
    {
        Kind: EtcdErrorKind.Compacted or EtcdErrorKind.FutureRevision or EtcdErrorKind.PermissionDenied
            or EtcdErrorKind.AuthOldRevision or EtcdErrorKind.UserNameEmpty or EtcdErrorKind.LeaseNotFound,
    };

    /// <summary>Returns a random member that serves clients; null if there is none.</summary>
    public Member? Pick()
    {
        Machine[] up = [.. cluster.Machines.Where(machine => machine.IsServing)];
        return up.Length == 0 ? null : up[random.Next(up.Length)].Member;
    }

    public Task Sleep(TimeSpan time) => Task.Delay(time, cluster.Clock);

    /// <summary>Proposes a request. If auth is enabled, the request is made as the given user.</summary>
    public async Task<T> Propose<T>(Member member, InternalRaftRequest request, string user = "root")
        where T : IMessage
    {
        if (member.Auth.IsEnabled)
        {
            request.Header = new RequestHeader { Username = user, AuthRevision = member.Auth.Revision };
        }

        using var limit = new CancellationTokenSource(CallTimeout, cluster.Clock);
        return (T)await member.ProposeAsync(request, limit.Token).AsTask().WaitAsync(CallTimeout, cluster.Clock);
    }

    public async Task<RangeResponse> Read(Member member, RangeRequest request)
    {
        if (!request.Serializable)
        {
            // Reads must be linearizable (invariant N14 of spec 08 §20.4). After waiting for the read index, this member must
            // have applied every entry that any member had applied before the read began.
            ulong applied = cluster.Invariants.HighestApplied;
            using var limit = new CancellationTokenSource(CallTimeout, cluster.Clock);
            await member.ReadBarrierAsync(limit.Token).AsTask().WaitAsync(CallTimeout, cluster.Clock);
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
