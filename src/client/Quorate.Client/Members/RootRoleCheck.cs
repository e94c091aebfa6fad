using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;

namespace Quorate.Client.Members;

/// <summary>Finds out whether a caller has the root role, with calls that change nothing, also at Go etcd.</summary>
internal static class RootRoleCheck
{
    /// <summary>Starts a call that fails with the member's refusal unless the caller may administer the cluster.</summary>
    public static AsyncUnaryCall<AuthRoleListResponse> Start(CallInvoker calls, CallOptions options)
    {
        AsyncUnaryCall<AuthRoleListResponse> list = new Auth.AuthClient(calls).RoleListAsync(new AuthRoleListRequest(), options);
        return new(ExcludeReservedRolesAsync(), list.ResponseHeadersAsync, list.GetStatus, list.GetTrailers, list.Dispose);

        // Reserved roles may list the roles as well, but only root may set limits. A request without any is refused as
        // invalid. Go etcd has neither reserved roles nor limits.
        async Task<AuthRoleListResponse> ExcludeReservedRolesAsync()
        {
            AuthRoleListResponse roles = await list.ConfigureAwait(false);
            try
            {
                using AsyncUnaryCall<LimitResponse> empty = new Limits.LimitsClient(calls).LimitSetAsync(new(), options);
                await empty.ConfigureAwait(false);
            }
            catch (RpcException error) when (error.StatusCode != StatusCode.PermissionDenied)
            {
                // The permission is checked before the request.
            }

            return roles;
        }
    }
}
