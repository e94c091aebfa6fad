using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Auth;

/// <summary>Checks of permissions (spec 03 §6.6, §6.7). While auth is off, all callers pass but external ones.</summary>
internal sealed partial class AuthStore
{
    /// <summary>
    /// Checks that the caller has the root role, and that its token is not outdated by a change of users or roles (see
    /// <c>CheckAge</c>). Only the member that receives a call checks the token's age in this way. When an administrative entry is
    /// applied, only the role counts, as on etcd's members.
    /// </summary>
    /// <param name="reservedRoles">Those of the <see cref="ReservedRoles"/> that allow the call too.</param>
    public void CheckAdmin(AuthInfo? caller, params ReadOnlySpan<string> reservedRoles)
    {
        if (caller is null || View.FindRole(caller.Username, reservedRoles) is null)
        {
            CheckRootRole(caller);
        }

        CheckAge(caller);
    }

    /// <summary>
    /// Throws an error if the caller was identified before the last change of users or roles, unless it is known to have kept its
    /// password and all its permissions since.
    /// </summary>
    private void CheckAge(AuthInfo? caller)
    {
        AuthView view = View;
        if (view.AppliesTo(caller) && !AuthInfo.IsNameless(caller) && caller.Revision < view.Revision && !view.Upholds(caller))
        {
            throw EtcdErrors.AuthOldRevision;
        }
    }

    /// <summary>
    /// Checks a write, usually of the auth service, on the member that receives it: the permissions that its log entry will need,
    /// and the age of the token.
    /// </summary>
    public void CheckCall(AuthInfo? caller, InternalRaftRequest request)
    {
        CheckApplied(request, caller, _ => []);
        CheckAge(caller);
    }

    /// <summary>Checks a call that reads users or roles. Besides those whom etcd lets read them, observers may.</summary>
    public void CheckRead(AuthInfo? caller, InternalRaftRequest request)
    {
        if (!View.MayObserve(caller))
        {
            CheckApplied(request, caller, _ => []);
        }

        CheckAge(caller);
    }

    /// <summary>
    /// Returns the header for a request that the server proposes itself; null while auth is off. While auth is on, etcd's members
    /// refuse requests without a user.
    /// </summary>
    public RequestHeader? HeaderOfRoot() =>
        View is { IsEnabled: true, Revision: ulong revision }
            ? new RequestHeader { Username = AuthView.Root, AuthRevision = revision }
            : null;

    private void CheckRootRole(AuthInfo? caller)
    {
        AuthView view = View;
        if (!view.AppliesTo(caller))
        {
            return;
        }

        if (AuthInfo.IsNameless(caller))
        {
            throw EtcdErrors.UserNameEmpty;
        }

        if (!view.Users.ContainsKey(caller.Username))
        {
            throw EtcdErrors.UserNotFound;
        }

        if (!view.HasRootRole(caller.Username))
        {
            throw EtcdErrors.PermissionDenied;
        }
    }

    /// <summary>Throws an error if auth is on and the call has no authenticated user. No permission is checked.</summary>
    public void CheckCaller(AuthInfo? caller)
    {
        if (View.AppliesTo(caller) && AuthInfo.IsNameless(caller))
        {
            throw EtcdErrors.UserNameEmpty;
        }
    }

    /// <summary>Checks that the caller is an existing user, and that its token is current.</summary>
    internal void CheckUser(AuthInfo? caller)
    {
        CheckAge(caller);
        if (View is var view && view.AppliesTo(caller) && !view.Users.ContainsKey(caller?.Username ?? ""))
        {
            throw caller is { Username.Length: > 0 } ? EtcdErrors.PermissionDenied : EtcdErrors.UserNameEmpty;
        }
    }

    /// <summary>
    /// Whether a user may lack permission for some key, which is so if auth is on and the user does not have the root role. For
    /// any other user, the keys of a lease need not be collected for a check.
    /// </summary>
    internal bool IsRestricted(AuthInfo? caller) =>
        View is var view && view.AppliesTo(caller) && (caller is null || !view.HasRootRole(caller.Username));

    /// <summary>Whether a user without the root role would pass <see cref="CheckRange"/>.</summary>
    internal bool MayRead(string user, KeyRange range) => View is var view && view.Users.ContainsKey(user)
        && view.PermissionsOf(user) is var own && (own.HasBackupRole || own.MayRead(range, OrdersByEnd()));

    /// <summary>
    /// Checks a read that this member serves without a log entry, for which the backup role counts. The reads in an entry get
    /// <c>CheckGrantedRead</c> instead.
    /// </summary>
    public void CheckRange(AuthInfo? caller, ByteString key, ByteString rangeEnd)
    {
        if (PermissionsOf(caller) is { HasBackupRole: false } permissions)
        {
            Check(permissions, new KeyRange(key.ToByteArray(), rangeEnd.ToByteArray()), writes: false);
        }
    }

    /// <summary>Like <see cref="CheckRange"/>, for a transaction whose operations are all ranges.</summary>
    public void CheckReadOnlyTxn(AuthInfo? caller, TxnRequest request)
    {
        if (!View.AppliesTo(caller))
        {
            return;
        }

        foreach (Compare compare in request.Compare)
        {
            CheckRange(caller, compare.Key, compare.RangeEnd);
        }

        foreach (RequestOp operation in request.Success.Concat(request.Failure))
        {
            CheckRange(caller, operation.RequestRange.Key, operation.RequestRange.RangeEnd);
        }
    }

    /// <summary>Checks a read by the permissions that were granted to the caller's roles, as a member of etcd does.</summary>
    public void CheckGrantedRead(AuthInfo? caller, ByteString key, ByteString rangeEnd) =>
        Check(caller, key, rangeEnd, writes: false);

    /// <summary>Checks that the caller may learn the names and sizes of the keys in a range, as observers may anywhere.</summary>
    internal void CheckVisible(AuthInfo? caller, KeyRange range)
    {
        if (PermissionsOf(caller) is { } permissions && !View.MayObserve(caller))
        {
            Check(permissions, range, writes: false);
        }
    }

    /// <summary>Returns the parts of a range that pass <see cref="CheckVisible"/>. Throws if it has none.</summary>
    internal List<KeyRange> VisibleParts(AuthInfo? caller, KeyRange range)
    {
        try
        {
            CheckVisible(caller, range);
            return [range];
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.PermissionDenied && View is var view
            && view.Users.ContainsKey(caller!.Username))
        {
            List<KeyRange> parts = [.. view.PermissionsOf(caller.Username).Merged.ReadableParts(range)];
            return parts.Count > 0 ? parts : throw EtcdErrors.PermissionDenied;
        }
    }

    public void CheckWrite(AuthInfo? caller, ByteString key, ByteString rangeEnd) => Check(caller, key, rangeEnd, writes: true);

    /// <summary>
    /// Checks the permissions for a put. A put with a lease affects when the lease's other keys are deleted, so it needs
    /// permission to write those keys too.
    /// </summary>
    private void CheckPut(AuthInfo? caller, PutRequest request, Func<long, IReadOnlyList<byte[]>> keysOfLease)
    {
        CheckWrite(caller, request.Key, ByteString.Empty);
        if (request.PrevKv)
        {
            CheckGrantedRead(caller, request.Key, ByteString.Empty);
        }

        if (request.Lease != 0 && IsRestricted(caller))
        {
            CheckKeys(caller, keysOfLease(request.Lease), writes: true);
        }
    }

    public void CheckDelete(AuthInfo? caller, DeleteRangeRequest request)
    {
        CheckWrite(caller, request.Key, request.RangeEnd);
        if (request.PrevKv)
        {
            CheckGrantedRead(caller, request.Key, request.RangeEnd);
        }
    }

    /// <summary>
    /// Checks all comparisons and the operations of both branches, including nested transactions. Each needs the same permissions
    /// as on its own, as in etcd from 3.4.44, 3.5.30 and 3.6.11 on (spec 04 §7.6).
    /// </summary>
    /// <param name="keysOfLease">Returns the keys that are attached to a lease.</param>
    public void CheckTxn(AuthInfo? caller, TxnRequest request, Func<long, IReadOnlyList<byte[]>> keysOfLease)
    {
        if (!View.AppliesTo(caller))
        {
            return;
        }

        foreach (Compare compare in request.Compare)
        {
            CheckGrantedRead(caller, compare.Key, compare.RangeEnd);
        }

        foreach (RequestOp operation in request.Success.Concat(request.Failure))
        {
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    CheckGrantedRead(caller, operation.RequestRange.Key, operation.RequestRange.RangeEnd);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    CheckPut(caller, operation.RequestPut, keysOfLease);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    CheckDelete(caller, operation.RequestDeleteRange);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    CheckTxn(caller, operation.RequestTxn, keysOfLease);
                    break;
            }
        }
    }

    /// <summary>
    /// Checks that the caller may read, or write, each of the given keys, for example those of a lease. A user with the root role
    /// always passes, even with an old token. The backup role counts for reading, which no log entry does with a lease's keys.
    /// </summary>
    public void CheckKeys(AuthInfo? caller, IEnumerable<byte[]> keys, bool writes)
    {
        if (!IsRestricted(caller))
        {
            return;
        }

        // The caller is judged only once there is a key, so that anybody passes for a lease without keys.
        UserPermissions? permissions = null;
        foreach (byte[] key in keys)
        {
            permissions ??= PermissionsOf(caller);
            if (!writes && permissions is { HasBackupRole: true })
            {
                return;
            }

            Check(permissions, new KeyRange(key, []), writes);
        }
    }

    /// <summary>
    /// Checks the permissions of a log entry when it is applied, so that a revoked permission counts from its place in the log
    /// on. The rules are those of etcd's latest patch releases (spec 04 §7.6).
    /// </summary>
    /// <param name="keysOfLease">Returns the keys that are attached to a lease.</param>
    /// <param name="endsLeasesWithoutUser">Whether an entry without a user may revoke a lease. etcd never allows it.</param>
    public void CheckApplied(InternalRaftRequest request, Func<long, IReadOnlyList<byte[]>> keysOfLease,
        bool endsLeasesWithoutUser = false)
    {
        AuthInfo? caller = request.Header is { Username.Length: > 0 } header
            ? new AuthInfo(header.Username, header.AuthRevision)
            : null;
        if (!endsLeasesWithoutUser || caller is not null || request.LeaseRevoke is null)
        {
            CheckApplied(request, caller, keysOfLease);
        }
    }

    private void CheckApplied(InternalRaftRequest request, AuthInfo? caller, Func<long, IReadOnlyList<byte[]>> keysOfLease)
    {
        if (!View.AppliesTo(caller))
        {
            return;
        }

        if (request.Put is { } put)
        {
            CheckPut(caller, put, keysOfLease);
        }
        else if (request.DeleteRange is { } delete)
        {
            CheckDelete(caller, delete);
        }
        else if (request.Txn is { } txn)
        {
            CheckTxn(caller, txn, keysOfLease);
        }
        else if (request.Range is { } range)
        {
            CheckGrantedRead(caller, range.Key, range.RangeEnd);
        }
        else if (request.LeaseRevoke is { } revoke)
        {
            CheckKeys(caller, IsRestricted(caller) ? keysOfLease(revoke.ID) : [], writes: true);
        }
        else if (request.AuthUserGet is { } user)
        {
            if (AuthInfo.IsNameless(caller) || user.Name != caller.Username)
            {
                CheckRootRole(caller);
            }
        }
        else if (request.AuthRoleGet is { } role)
        {
            if (caller is null || !View.Users.TryGetValue(caller.Username, out Protocol.Authentication.User? own)
                || !own.Roles.Contains(role.Role))
            {
                CheckRootRole(caller);
            }
        }
        else if (IsAdministrative(request))
        {
            CheckRootRole(caller);
        }
    }

    private static bool IsAdministrative(InternalRaftRequest request) =>
        request.AuthEnable is not null || request.AuthDisable is not null || request.AuthUserAdd is not null
        || request.AuthUserDelete is not null || request.AuthUserChangePassword is not null
        || request.AuthUserGrantRole is not null
        || request.AuthUserRevokeRole is not null || request.AuthRoleAdd is not null || request.AuthRoleDelete is not null
        || request.AuthRoleGrantPermission is not null || request.AuthRoleRevokePermission is not null
        || request.AuthUserList is not null || request.AuthRoleList is not null;

    private void Check(AuthInfo? caller, ByteString key, ByteString rangeEnd, bool writes)
    {
        if (PermissionsOf(caller) is { } permissions)
        {
            Check(permissions, new KeyRange(key.ToByteArray(), rangeEnd.ToByteArray()), writes);
        }
    }

    private void Check(UserPermissions? permissions, KeyRange range, bool writes)
    {
        if ((writes ? permissions?.MayWrite(range, OrdersByEnd()) : permissions?.MayRead(range, OrdersByEnd())) == false)
        {
            throw EtcdErrors.PermissionDenied;
        }
    }

    /// <summary>Returns null if the caller may access all keys. Throws if it is unknown, or its token is outdated.</summary>
    private UserPermissions? PermissionsOf(AuthInfo? caller)
    {
        AuthView view = View;
        if (!view.AppliesTo(caller))
        {
            return null;
        }

        if (AuthInfo.IsNameless(caller) || caller.Revision == 0)
        {
            throw EtcdErrors.UserNameEmpty;
        }

        if (caller.Revision < view.Revision)
        {
            view = view.Upholds(caller) ? caller.Basis! : throw EtcdErrors.AuthOldRevision;
        }

        if (!view.Users.TryGetValue(caller.Username, out Protocol.Authentication.User? user))
        {
            throw EtcdErrors.PermissionDenied;
        }

        return user.Roles.Contains(AuthView.Root) ? null : view.PermissionsOf(caller.Username);
    }
}
