using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol.Tenants;

namespace Quorate.Client;

/// <summary>Reads the settings that a member reports along with its limits. Any user may, also through the gRPC proxy.</summary>
internal static class LimitSettings
{
    /// <summary>Returns null for a member of Go etcd, which has no limits.</summary>
    public static async Task<LimitResponse?> ReadAsync(EtcdClient client, CancellationToken cancellation = default)
    {
        // Without a filter, the member would measure all limited prefixes.
        var any = new Limit { Kind = Limit.Types.Kind.Watchers, Subject = ByteString.CopyFromUtf8("root") };
        try
        {
            return await client.CallAsync((calls, options) => new Limits.LimitsClient(calls)
                .LimitListAsync(new LimitRequest { Limits = { any } }, options), isRead: true, cancellation)
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            return null;
        }
    }
}
