using Grpc.Core;

namespace Quorate.Auth;

/// <summary>The error for a caller with <c>AuthInfo.IsExternal</c> while authentication is off.</summary>
internal static class ExternalCallerRefusal
{
    public const string Remedy = "add users for all clients, and run `etcdctl auth enable`, with a certificate of the cluster "
        + "secret or of a CA in --trusted-ca-file. A member with neither needs a restart with that flag and --client-cert-auth";

    public const string Text = $"etcdserver: certificates of external CAs are refused while authentication is disabled; {Remedy}";

    /// <summary>Clients do not retry after this code, so their users see the remedy.</summary>
    public static EtcdException Error => new(StatusCode.PermissionDenied, Text);
}
