using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The Auth service: users, roles and tokens (spec 03 §6).
/// </summary>
internal sealed class AuthService(ServiceContext services) : Protocol.Auth.AuthBase
{
    /// <summary>
    /// The maximum number of attempts within one Authenticate call. The call starts over if users or roles change during an
    /// attempt, because the password that it has checked may no longer be valid.
    /// </summary>
    private const int MaxLogins = 10;

    public override Task<AuthEnableResponse> AuthEnable(AuthEnableRequest request, ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthEnable = request }, context,
            static (AuthEnableResponse response) => response.Header);

    public override Task<AuthDisableResponse> AuthDisable(AuthDisableRequest request, ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthDisable = request }, context,
            static (AuthDisableResponse response) => response.Header);

    public override Task<AuthStatusResponse> AuthStatus(AuthStatusRequest request, ServerCallContext context)
    {
        // A member of 3.4 does not know this entry, and crashes when it applies it.
        if (services.Member.PeerVersions.KnowsMembersOf34)
        {
            throw new EtcdException(StatusCode.Unimplemented, "unknown method AuthStatus for service etcdserverpb.Auth");
        }

        return ProposeAsync(new InternalRaftRequest { AuthStatus = request }, context,
            static (AuthStatusResponse response) => response.Header);
    }

    public override async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
    {
        for (int login = 0; login < MaxLogins; login++)
        {
            await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
            ulong revision = await services.Member.Auth
                .CheckPasswordAsync(request.Name, request.Password, context.CancellationToken).ConfigureAwait(false);
            (context as ClientCall)?.Caller = ServiceContext.OriginOf(context).As(request.Name);
            var logged = new InternalAuthenticateRequest
            {
                Name = request.Name,
                SimpleToken = services.Member.Auth.NewTokenPrefix()
            };
            var response = (AuthenticateResponse)await services.Member
                .ProposeAsync(new InternalRaftRequest { Authenticate = logged }, context as IQueuedCall,
                context.CancellationToken)
                .ConfigureAwait(false);
            if (revision == services.Member.Auth.Revision)
            {
                services.Fill(response.Header);
                return response;
            }
        }

        // Users or roles changed during every attempt. Report that with an error after which clients try again.
        throw EtcdErrors.AuthOldRevision;
    }

    public override async Task<AuthUserAddResponse> UserAdd(AuthUserAddRequest request, ServerCallContext context)
    {
        AuthUserAddRequest logged = request.Clone();
        AuthNameLimit.CheckSize(request.Name, "user");
        CheckHashCanBeLogged(request.HashedPassword);
        if (logged.Options?.NoPassword != true && LogsHashes)
        {
            await CheckAsync(new InternalRaftRequest { AuthUserAdd = request }, context).ConfigureAwait(false);
            logged.HashedPassword = await PasswordWork.RunAsync(() => services.Member.Auth.HashPassword(request.Password),
                context.CancellationToken).ConfigureAwait(false);
            logged.Password = "";
        }

        return await ProposeAsync(new InternalRaftRequest { AuthUserAdd = logged }, context,
            static (AuthUserAddResponse response) => response.Header).ConfigureAwait(false);
    }

    public override Task<AuthUserGetResponse> UserGet(AuthUserGetRequest request, ServerCallContext context) =>
        ReadAsync(new InternalRaftRequest { AuthUserGet = request }, context, auth => auth.UserGet(request),
            static (response, header) => response.Header = header);

    public override Task<AuthUserListResponse> UserList(AuthUserListRequest request, ServerCallContext context) =>
        ReadAsync(new InternalRaftRequest { AuthUserList = request }, context, auth => auth.UserList(),
            static (response, header) => response.Header = header);

    public override Task<AuthUserDeleteResponse> UserDelete(AuthUserDeleteRequest request, ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthUserDelete = request }, context,
            static (AuthUserDeleteResponse response) => response.Header);

    public override async Task<AuthUserChangePasswordResponse> UserChangePassword(AuthUserChangePasswordRequest request,
        ServerCallContext context)
    {
        AuthUserChangePasswordRequest logged = request.Clone();
        CheckHashCanBeLogged(request.HashedPassword);
        if (request.Password.Length + request.HashedPassword.Length > 0)
        {
            await CheckTakesPasswordAsync(request, context).ConfigureAwait(false);
        }

        if (logged.Password.Length > 0 && LogsHashes)
        {
            await CheckAsync(new InternalRaftRequest { AuthUserChangePassword = request }, context).ConfigureAwait(false);
            logged.HashedPassword = await PasswordWork.RunAsync(
                () => services.Member.Auth.HashPassword(request.Name, request.Password),
                context.CancellationToken).ConfigureAwait(false);
            logged.Password = "";
        }

        return await ProposeAsync(new InternalRaftRequest { AuthUserChangePassword = logged }, context,
            static (AuthUserChangePasswordResponse response) => response.Header).ConfigureAwait(false);
    }

    public override Task<AuthUserGrantRoleResponse> UserGrantRole(AuthUserGrantRoleRequest request, ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthUserGrantRole = request }, context,
            static (AuthUserGrantRoleResponse response) => response.Header);

    public override Task<AuthUserRevokeRoleResponse> UserRevokeRole(AuthUserRevokeRoleRequest request,
        ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthUserRevokeRole = request }, context,
            static (AuthUserRevokeRoleResponse response) => response.Header);

    public override Task<AuthRoleAddResponse> RoleAdd(AuthRoleAddRequest request, ServerCallContext context)
    {
        AuthNameLimit.CheckSize(request.Name, "role");
        return ProposeAsync(new InternalRaftRequest { AuthRoleAdd = request }, context,
            static (AuthRoleAddResponse response) => response.Header);
    }

    public override Task<AuthRoleGetResponse> RoleGet(AuthRoleGetRequest request, ServerCallContext context) =>
        ReadAsync(new InternalRaftRequest { AuthRoleGet = request }, context, auth => auth.RoleGet(request),
            static (response, header) => response.Header = header);

    public override Task<AuthRoleListResponse> RoleList(AuthRoleListRequest request, ServerCallContext context) =>
        ReadAsync(new InternalRaftRequest { AuthRoleList = request }, context, auth => auth.RoleList(),
            static (response, header) => response.Header = header);

    public override Task<AuthRoleDeleteResponse> RoleDelete(AuthRoleDeleteRequest request, ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthRoleDelete = request }, context,
            static (AuthRoleDeleteResponse response) => response.Header);

    public override async Task<AuthRoleGrantPermissionResponse> RoleGrantPermission(AuthRoleGrantPermissionRequest request,
        ServerCallContext context)
    {
        // Validate the permission before it enters the log, because etcd before 3.4.25 and 3.5.8 accepts an invalid key range,
        // and some versions crash if the permission is missing (spec 03 §6.2).
        var logged = new InternalRaftRequest { AuthRoleGrantPermission = request };
        await CheckAsync(logged, context).ConfigureAwait(false);
        AuthStore.CheckPermission(request.Perm);
        AuthRoleGrantPermissionResponse granted =
            await ProposeAsync(logged, context, static (AuthRoleGrantPermissionResponse response) => response.Header)
                .ConfigureAwait(false);

        // The role may keep an earlier, wider permission for the same keys, which no single log entry can narrow. Revoking it and
        // granting again would cancel the watches of the role's users, and would lock them out if only the revocation were
        // committed. So the call reports the situation, and leaves that step to the administrator.
        return services.Member.Auth.View.HasWiderDuplicate(request.Name, request.Perm)
            ? throw new EtcdException(StatusCode.FailedPrecondition, "etcdserver: the permission was added, but the role keeps "
                + "an earlier one for the same keys; revoke the permission, then grant it again")
            : granted;
    }

    public override Task<AuthRoleRevokePermissionResponse> RoleRevokePermission(AuthRoleRevokePermissionRequest request,
        ServerCallContext context) =>
        ProposeAsync(new InternalRaftRequest { AuthRoleRevokePermission = request }, context,
            static (AuthRoleRevokePermissionResponse response) => response.Header);

    /// <summary>
    /// Whether this member proposes password hashes instead of plain passwords. It must not if it emulates etcd 3.4 or the
    /// cluster may have members of 3.4. Those hash the password themselves when they apply the log entry, and from an entry with
    /// only a hash they would store an empty password (spec 03 §6).
    /// </summary>
    private bool LogsHashes => services.Member.Options.CompatVersion >= new Version(3, 5)
        && !services.Member.PeerVersions.KnowsMembersOf34;

    private void CheckHashCanBeLogged(string hashOfClient)
    {
        if (hashOfClient.Length > 0 && !LogsHashes)
        {
            throw EtcdErrors.NotCapable;
        }
    }

    /// <summary>
    /// Reads users or roles linearizably. etcd puts such a read into the Raft log, where its members would refuse an observer.
    /// After a read barrier, this member has the same answer, and the log needs no entry.
    /// </summary>
    private async Task<T> ReadAsync<T>(InternalRaftRequest request, ServerCallContext context, Func<AuthStore, T> read,
        Action<T, ResponseHeader> setHeader)
    {
        await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
        services.Member.Auth.CheckRead(await services.Identity.IdentifyAsync(context).ConfigureAwait(false), request);
        T response = read(services.Member.Auth);
        setHeader(response, services.Header());
        return response;
    }

    private async Task<T> ProposeAsync<T>(InternalRaftRequest request, ServerCallContext context,
        Func<T, ResponseHeader> headerOf)
        where T : class, IMessage
    {
        AuthInfo? caller = await CheckAsync(request, context).ConfigureAwait(false);
        T response = await services.Proposals.ProposeAsync<T>(request, caller, context).ConfigureAwait(false);
        services.Fill(headerOf(response));
        return response;
    }

    /// <summary>
    /// Checks the caller's permissions with the state of this member. They are checked again when the entry is applied. This
    /// first check avoids expensive work for a call that will be refused, and refuses a JSON Web Token whose user may have lost
    /// it or a permission since it was issued, which the check of the log entry does not do (spec 03 §6.5).
    /// </summary>
    private async Task<AuthInfo?> CheckAsync(InternalRaftRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        if (request.AuthStatus is not null)
        {
            return caller;
        }

        try
        {
            services.Member.Auth.CheckCall(caller, request);
        }
        catch (EtcdException)
        {
            // This member's state may be outdated: the permission may just have been granted.
            await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
            caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
            services.Member.Auth.CheckCall(caller, request);
        }

        return caller;
    }

    /// <summary>
    /// Refuses a password for a user who was added without one. etcd reports success, but every login still fails.
    /// </summary>
    private async Task CheckTakesPasswordAsync(AuthUserChangePasswordRequest request, ServerCallContext context)
    {
        bool TakesNone() => services.Member.Auth.View.Users.GetValueOrDefault(request.Name) is { Options.NoPassword: true };
        if (TakesNone())
        {
            // Only a caller who may change the password may learn about the user, who may also just have been added again.
            await CheckAsync(new InternalRaftRequest { AuthUserChangePassword = request }, context).ConfigureAwait(false);
            await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
        }

        if (TakesNone())
        {
            throw new EtcdException(StatusCode.FailedPrecondition, "etcdserver: this user was added without a password, and "
                + "cannot get one; add another user with a password, and grant it the same roles");
        }
    }
}
