using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>Finds out whether a caller has the root role, with calls that change nothing and that Go etcd has too.</summary>
internal static class RootRoleCheck
{
    /// <summary>Starts a call that fails with the member's refusal unless the caller may administer the cluster.</summary>
    public static AsyncUnaryCall<AuthRoleListResponse> Start(CallInvoker calls, CallOptions options)
    {
        AsyncUnaryCall<AuthRoleListResponse> list = new Auth.AuthClient(calls).RoleListAsync(new AuthRoleListRequest(), options);
        return new(ExcludeObserverAsync(), list.ResponseHeadersAsync, list.GetStatus, list.GetTrailers, list.Dispose);

        // Observers may list the roles as well, but only root may ask for a hash. That of a future revision costs nothing.
        async Task<AuthRoleListResponse> ExcludeObserverAsync()
        {
            AuthRoleListResponse roles = await list.ConfigureAwait(false);
            try
            {
                using AsyncUnaryCall<HashKVResponse> hash =
                    new Maintenance.MaintenanceClient(calls).HashKVAsync(new HashKVRequest { Revision = long.MaxValue }, options);
                await hash.ConfigureAwait(false);
            }
            catch (RpcException error) when (error.StatusCode != StatusCode.PermissionDenied)
            {
                // The permission is checked before the revision.
            }

            return roles;
        }
    }
}
