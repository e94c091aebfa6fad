using Google.Protobuf;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Applying;

/// <summary>
/// Applies each kind of request to the replicated state (spec 04 §7.6). The outcome depends only on that state and the request,
/// so it is the same on every member. A request is either refused before it changes anything, or applied as a whole.
/// </summary>
internal sealed class RequestApplier(Backend backend, Keyspace keyspace, Lessor lessor, AuthStore auth, AlarmStore alarms,
    ClusterStore cluster, MemberLogger log)
{
    /// <summary>The etcd version that this member announces. It cannot take part in a cluster of a newer version.</summary>
    public required Version OwnVersion { get; init; }

    /// <inheritdoc cref="MemberOptions.CheckedParts"/>
    public Func<InternalRaftRequest, InternalRaftRequest>? CheckedParts { get; init; }

    /// <summary>
    /// Applies a request and returns its response, with the revision in its header. Throws <see cref="EtcdException"/> or
    /// <see cref="AuthException"/> if the request is refused.
    /// </summary>
    /// <param name="isLocal">
    /// Whether a caller on this member waits for the response. If not, the reads that only serve the response are skipped, and
    /// the result may be null.
    /// </param>
    public object? Apply(InternalRaftRequest request, bool isLocal)
    {
        if (request.Put is { } put)
        {
            Admit(request, costs: true);
            return Write(put, request, isLocal);
        }

        if (request.Txn is { } txn)
        {
            Admit(request, costs: alarms.HasNoSpace && NeedsSpace(txn));
            return Write(txn, request, isLocal);
        }

        if (request.DeleteRange is { } delete)
        {
            Admit(request, costs: false);
            return Write(delete, request, isLocal);
        }

        return ApplyRare(request, isLocal);
    }

    private object Write(IMessage change, InternalRaftRequest request, bool isLocal)
    {
        object response = keyspace.Write(change, hasCaller: isLocal);
        return request.AcceptsLazyResponse ? response : Keyspace.Complete(response);
    }

    private object? ApplyRare(InternalRaftRequest request, bool isLocal)
    {
        if (request.Range is { } range)
        {
            Check(request);
            if (!isLocal)
            {
                return null;
            }

            using RangeResult result = keyspace.Range(range);
            return result.ToResponse();
        }

        if (request.Compaction is { } compaction)
        {
            Admit(request, costs: false);
            keyspace.BeginCompaction(compaction.Revision);
            return new CompactionResponse { Header = Header() };
        }

        if (request.LeaseGrant is { } grant)
        {
            Admit(request, costs: true);
            long ttl = lessor.Grant(grant.ID, grant.TTL);
            lessor.Owners.Add(grant.ID, request.Header?.Username);
            return new LeaseGrantResponse { Header = Header(), ID = grant.ID, TTL = ttl };
        }

        if (request.LeaseRevoke is { } revoke)
        {
            Admit(request, costs: false);
            IReadOnlyList<byte[]> keys = lessor.Revoke(revoke.ID);
            keyspace.DeleteKeys(keys);
            return new LeaseRevokeResponse { Header = Header(), DeletedKeys = keys };
        }

        if (request.LeaseCheckpoint is { } checkpoints)
        {
            foreach (LeaseCheckpoint checkpoint in checkpoints.Checkpoints)
            {
                lessor.Checkpoint(checkpoint.ID, checkpoint.RemainingTTL);
            }

            return new LeaseCheckpointResponse { Header = Header() };
        }

        if (request.Alarm is { } alarm)
        {
            AlarmResponse response = alarms.Apply(alarm, request.Header?.Username);
            response.Header = Header();
            return response;
        }

        return ApplyMembership(request) ?? ApplyAuth(request, isLocal);
    }

    private static readonly object s_done = new();

    private object? ApplyMembership(InternalRaftRequest request)
    {
        if (request.ClusterMemberAttrSet is { } attributes)
        {
            cluster.SetAttributes(attributes.MemberID, attributes.MemberAttributes?.Name ?? "",
                [.. attributes.MemberAttributes?.ClientUrls ?? []]);
            return s_done;
        }

        if (request.ClusterVersionSet is { } version)
        {
            SetVersion(version.Ver);
            return s_done;
        }

        if (request.DowngradeInfoSet is { } downgrade)
        {
            cluster.SetDowngrade(downgrade.Enabled ? EtcdVersion.ParseMinor(downgrade.Ver) : null);
            return s_done;
        }

        return request.DowngradeVersionTest is not null ? s_done : null;
    }

    private void SetVersion(string text)
    {
        if (EtcdVersion.ParseMinor(text) is not { } version)
        {
            log.Error("ignored an invalid cluster version", ("cluster-version", text));
            return;
        }

        Version? before = cluster.View.Version;
        if (version > OwnVersion)
        {
            throw new MemberFailedException("invalid downgrade; server version is lower than determined cluster version");
        }

        cluster.SetVersion(version);
        if (before is null)
        {
            log.Info("set initial cluster version", log.Cluster, log.Local, ("cluster-version", version.ToString(2)));
        }
        else if (before != version)
        {
            log.Info("updated cluster version", log.Cluster, log.Local, ("from", before.ToString(2)),
                ("to", version.ToString(2)));
        }

        log.Info("enabled capabilities for version", ("cluster-version", version.ToString(2)));
    }

    private IMessage? ApplyAuth(InternalRaftRequest request, bool isLocal)
    {
        if (request.Authenticate is { } authenticate)
        {
            // All members must create the same token. Members of 3.4 derive it from the entry's own index, later ones from the
            // index before it, which the consistent index still is at this point (spec 04 §7.6).
            ulong index = backend.ConsistentIndex + (cluster.View.HasMembersOf34 ? 1UL : 0);
            return With(auth.Authenticate(authenticate, index), (response, header) => response.Header = header);
        }

        if (request.AuthStatus is not null)
        {
            return isLocal ? With(auth.Status(), (response, header) => response.Header = header) : null;
        }

        if (!IsAuthRequest(request))
        {
            // All other known kinds were handled before, so this request is unknown. Skipping the entry would make this member's
            // state differ from that of members that know the request.
            throw new MemberFailedException(
                "the log has a request of a kind that this version does not know: its cluster is newer than this member. "
                + "Run a newer version here, and leave --compat-version at the cluster's version or above");
        }

        Check(request);
        return request switch
        {
            { AuthEnable: not null } => Logged("enabled authentication",
                With(auth.Enable(), (response, header) => response.Header = header)),
            { AuthDisable: not null } => Logged("disabled authentication",
                With(auth.Disable(), (response, header) => response.Header = header)),
            { AuthUserAdd: { } add } => With(auth.UserAdd(add, storesAny: cluster.View.HasMembersOf34), (response, header) =>
                response.Header = header),
            { AuthUserDelete: { } delete } => With(auth.UserDelete(delete), (response, header) => response.Header = header),
            { AuthUserChangePassword: { } change } => With(
                auth.UserChangePassword(change, storesAny: cluster.View.HasMembersOf34), (response, header) =>
                response.Header = header),
            { AuthUserGrantRole: { } grant } => With(auth.UserGrantRole(grant), (response, header) => response.Header = header),
            { AuthUserRevokeRole: { } revoke } => With(auth.UserRevokeRole(revoke), (response, header) =>
                response.Header = header),
            { AuthRoleAdd: { } add } => With(auth.RoleAdd(add), (response, header) => response.Header = header),
            { AuthRoleDelete: { } delete } => With(auth.RoleDelete(delete), (response, header) => response.Header = header),
            { AuthRoleGrantPermission: { } grant } => With(Grant(grant), (response, header) => response.Header = header),
            { AuthRoleRevokePermission: { } revoke } => With(auth.RoleRevokePermission(revoke), (response, header) =>
                response.Header = header),

            // Other members put reads of users and roles into the log, and answer them themselves.
            _ => null,
        };
    }

    private static bool IsAuthRequest(InternalRaftRequest request) => request
        is { AuthEnable: not null } or { AuthDisable: not null }
        or { AuthUserAdd: not null } or { AuthUserDelete: not null } or { AuthUserGet: not null } or { AuthUserList: not null }
        or { AuthUserChangePassword: not null } or { AuthUserGrantRole: not null } or { AuthUserRevokeRole: not null }
        or { AuthRoleAdd: not null } or { AuthRoleDelete: not null } or { AuthRoleGet: not null } or { AuthRoleList: not null }
        or { AuthRoleGrantPermission: not null } or { AuthRoleRevokePermission: not null };

    /// <summary>
    /// Throws if a write must be refused. The order of the checks decides which error the client gets: a CORRUPT alarm, then a
    /// NOSPACE alarm if the write needs space, then the user's permissions (spec 03 §4.1).
    /// </summary>
    private void Admit(InternalRaftRequest request, bool costs)
    {
        if (alarms.HasCorrupt)
        {
            throw EtcdErrors.CorruptCluster;
        }

        if (costs && alarms.HasNoSpace)
        {
            throw alarms.HasNoMemory ? EtcdErrors.NoSpace.With(MemoryQuota.Advice) : EtcdErrors.NoSpace;
        }

        Check(request);
    }

    /// <summary>
    /// Whether a transaction is refused under a NOSPACE alarm. Members of 3.4 ignore puts in nested transactions; later versions
    /// count them from 3.5.33, 3.6.14 and 3.7.1 on (spec 04 §7.6).
    /// </summary>
    private bool NeedsSpace(TxnRequest txn) => cluster.View.HasMembersOf34
        ? txn.Success.Concat(txn.Failure).Any(operation => operation.RequestPut is not null)
        : Quota.CostOf(txn) > 0;

    private void Check(InternalRaftRequest request)
    {
        if (auth.IsEnabled)
        {
            auth.CheckApplied(CheckedParts?.Invoke(request) ?? request, KeysToCheck(request.Header?.Username));
        }
    }

    private Func<long, IReadOnlyList<byte[]>> KeysToCheck(string? user) =>
        lease => auth.View.KeysToCheck(user, lessor, lease, writes: true);

    private AuthRoleGrantPermissionResponse Grant(AuthRoleGrantPermissionRequest request)
    {
        AuthRoleGrantPermissionResponse response = auth.RoleGrantPermission(request, out bool isOrderCertain);
        if (!isOrderCertain && !cluster.View.IsAtLeast(7))
        {
            log.Warn("members of etcd that were built with a Go before 1.24 may order the permissions of this role differently, "
                + "so a later grant can give other rights there", ("role-name", request.Name),
                ("remedy", "if `etcd --version` shows such a Go, upgrade that member, then delete the role and add it again"));
        }

        return response;
    }

    private ResponseHeader Header() => new() { Revision = keyspace.Revision };

    private T Logged<T>(string what, T response)
    {
        log.Info(what);
        return response;
    }

    private T With<T>(T response, Action<T, ResponseHeader> set)
    {
        set(response, Header());
        return response;
    }
}
