using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Client.Operations;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Maintenance. Status, hash, defragmentation and snapshot calls concern only the member that answers. To address a certain
/// member, use a client with only its endpoint.
/// </summary>
public partial class EtcdClient
{
    /// <summary>Reads the status of the member that answers.</summary>
    public virtual async Task<MemberStatus> GetStatusAsync(CancellationToken cancellation = default)
    {
        StatusResponse status = await CallMaintenanceAsync((maintenance, options) =>
            maintenance.StatusAsync(new StatusRequest(), options), true, cancellation).ConfigureAwait(false);
        return new MemberStatus(status.Header.MemberId, status.Header.ClusterId, status.Version, status.DbSize,
            status.DbSizeInUse, status.Leader, status.RaftTerm, status.RaftIndex, status.RaftAppliedIndex, status.IsLearner,
            [.. status.Errors])
        {
            Notices = [.. status.Notices],
        };
    }

    /// <summary>Computes a hash of all keys, to compare members with each other.</summary>
    /// <param name="revision">The revision to hash; 0 for the current one.</param>
    public virtual async Task<KeyHash> HashKeysAsync(long revision = 0, CancellationToken cancellation = default)
    {
        var request = new HashKVRequest { Revision = revision };
        HashKVResponse hash = await CallMaintenanceAsync((maintenance, options) =>
            maintenance.HashKVAsync(request, options), true, cancellation).ConfigureAwait(false);
        return new KeyHash(hash.Hash, hash.HashRevision, hash.CompactRevision);
    }

    /// <summary>Lists the active alarms of all members.</summary>
    public virtual async Task<IReadOnlyList<ActiveAlarm>> ListAlarmsAsync(CancellationToken cancellation = default)
    {
        AlarmResponse response = await CallMaintenanceAsync((maintenance, options) =>
            maintenance.AlarmAsync(new AlarmRequest(), options), true, cancellation)
            .ConfigureAwait(false);
        return [.. response.Alarms.Select(alarm => new ActiveAlarm(alarm.MemberID, (AlarmKind)alarm.Alarm))];
    }

    /// <summary>Clears an alarm. Remove its cause first, or the member may raise it again.</summary>
    public virtual Task DisarmAsync(ActiveAlarm alarm, CancellationToken cancellation = default)
    {
        var request = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate,
            MemberID = alarm.MemberId,
            Alarm = (AlarmType)alarm.Kind,
        };
        return CallMaintenanceAsync((maintenance, options) => maintenance.AlarmAsync(request, options), false, cancellation);
    }

    /// <summary>
    /// Returns the free space in the member's database to the file system. A Go etcd member blocks reads and writes meanwhile; a
    /// Quorate member keeps serving.
    /// </summary>
    /// <param name="timeout">The time limit for the call; five minutes if it is null.</param>
    public virtual Task DefragmentAsync(TimeSpan? timeout = null, CancellationToken cancellation = default) => CallAsync(
        (calls, options) => new Maintenance.MaintenanceClient(calls).DefragmentAsync(new DefragmentRequest(), options),
        isRead: false, cancellation, timeout ?? TimeSpan.FromMinutes(5));

    /// <summary>Transfers the leadership to another member.</summary>
    /// <param name="target">The id of the new leader.</param>
    /// <exception cref="EtcdException">
    /// The kind is <see cref="EtcdErrorKind.NotLeader"/> if the current leader is at no address of this client's endpoints.
    /// </exception>
    public virtual async Task MoveLeaderAsync(ulong target, CancellationToken cancellation = default)
    {
        await AuthenticateAsync(cancellation).ConfigureAwait(false);

        // Only the client's own endpoints are called, so they may get the password if its token has expired.
        await using var direct = new DirectMemberCalls(Connection) { LogsIn = true };
        if (await new LeaderSearch(Connection, direct).FindAsync([], accepts: null, cancellation).ConfigureAwait(false)
            is { } leader)
        {
            await leader.CallAsync(Move, cancellation).ConfigureAwait(false);
            return;
        }

        // A proxy may still pass the request to the leader. Any other endpoint reports what is wrong.
        await CallAsync(Move, isRead: false, cancellation).ConfigureAwait(false);

        AsyncUnaryCall<MoveLeaderResponse> Move(CallInvoker calls, CallOptions options) =>
            new Maintenance.MaintenanceClient(calls).MoveLeaderAsync(new MoveLeaderRequest { TargetID = target }, options);
    }

    /// <summary>Like <see cref="MoveLeaderAsync(ulong, CancellationToken)"/>, for a member that is given by its name.</summary>
    /// <param name="target">The name of the new leader, or its id in hexadecimal.</param>
    /// <inheritdoc cref="RemoveMemberAsync(string, CancellationToken)" path="/exception"/>
    public virtual async Task MoveLeaderAsync(string target, CancellationToken cancellation = default)
    {
        ulong id = await new MemberReference(target).FindAsync(this, cancellation).ConfigureAwait(false);
        await MoveLeaderAsync(id, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Opens a snapshot of the member's database as a stream. The command "etcdutl snapshot restore" accepts its content. The
    /// last 32 bytes are the SHA-256 hash of all bytes before them.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The member cannot be reached. Reading the stream throws it too, if the member is lost before the end.
    /// </exception>
    public virtual async Task<Stream> OpenSnapshotAsync(CancellationToken cancellation = default)
    {
        for (bool hasNewToken = false; ; hasNewToken = true)
        {
            SnapshotStream snapshot = await RequestSnapshotAsync(cancellation).ConfigureAwait(false);
            try
            {
                // Wait for the first part. If the token has expired, the error arrives here and the request is repeated.
                _ = await snapshot.ReadAsync(Memory<byte>.Empty, cancellation).ConfigureAwait(false);
                return snapshot;
            }
            catch (EtcdException error) when (!hasNewToken && Connection.TryReauthenticate(error.Detail))
            {
                await snapshot.DisposeAsync().ConfigureAwait(false);
            }
            catch
            {
                await snapshot.DisposeAsync().ConfigureAwait(false);
                throw;
            }
        }
    }

    /// <summary>Writes a snapshot of the member's database to a stream, and returns its size in bytes.</summary>
    public virtual async Task<long> SaveSnapshotAsync(Stream destination, CancellationToken cancellation = default)
    {
        await using Stream snapshot = await OpenSnapshotAsync(cancellation).ConfigureAwait(false);
        await snapshot.CopyToAsync(destination, cancellation).ConfigureAwait(false);
        return snapshot.Position;
    }

    private async Task<SnapshotStream> RequestSnapshotAsync(CancellationToken cancellation)
    {
        var request = new SnapshotRequest();
        try
        {
            (AsyncServerStreamingCall<SnapshotResponse> call, Endpoint member) = await OpenAtAsync((calls, options) =>
                new Maintenance.MaintenanceClient(calls).Snapshot(request, options), cancellation).ConfigureAwait(false);
            return new SnapshotStream(call, error => Describe(error, request, member));
        }
        catch (RpcException error)
        {
            throw Describe(CallFailure.Explain(error, isRead: true), request, member: null);
        }
    }

    private Task<T> CallMaintenanceAsync<T>(Func<Maintenance.MaintenanceClient, CallOptions, AsyncUnaryCall<T>> call, bool isRead,
        CancellationToken cancellation) =>
        CallAsync((calls, options) => call(new Maintenance.MaintenanceClient(calls), options), isRead, cancellation);
}
