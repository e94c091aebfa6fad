using Grpc.Core;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Quorate.Client.DependencyInjection;

/// <summary>
/// Reports the cluster as healthy if it answers a linearizable read. The error "permission denied" counts as an answer, like in
/// etcd's own health check.
/// </summary>
public sealed class EtcdHealthCheck(EtcdClient client) : IHealthCheck
{
    private const string Key = "health";

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context,
        CancellationToken cancellationToken = default)
    {
        try
        {
            RangeResult read = await client.RangeAsync(Key, new RangeOptions { KeysOnly = true }, cancellationToken)
                .ConfigureAwait(false);
            return HealthCheckResult.Healthy($"revision {read.Revision}");
        }
        catch (EtcdException error) when (error is { Code: StatusCode.PermissionDenied }
            or { Kind: EtcdErrorKind.PermissionDenied })
        {
            return HealthCheckResult.Healthy();
        }
        catch (EtcdException error)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, error.Message, error);
        }
    }
}
