using Grpc.Core;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Quorate.Client.DependencyInjection;

/// <summary>
/// Reports the cluster as healthy if it answers a linearizable read. The error "permission denied" counts as an answer, like in
/// etcd's own health check. The result is degraded while a background task of the client, such as an election or a registration,
/// is denied its keys. With <c>AddEtcd</c>, it is also degraded while a cache or the settings are not current.
/// </summary>
public sealed class EtcdHealthCheck(EtcdClient client) : IHealthCheck
{
    private const string Key = "health";

    internal IReadOnlyList<IClusterCopy> Copies { get; init; } = [];

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context,
        CancellationToken cancellationToken = default)
    {
        try
        {
            RangeResult read = await client.RangeAsync(Key, new RangeOptions { KeysOnly = true }, cancellationToken)
                .ConfigureAwait(false);
            return Answered($"revision {read.Revision}");
        }
        catch (EtcdException error) when (error is { Code: StatusCode.PermissionDenied }
            or { Kind: EtcdErrorKind.PermissionDenied })
        {
            return Answered(null);
        }
        catch (EtcdException error)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, error.Message, error);
        }
    }

    private HealthCheckResult Answered(string? description)
    {
        List<string> troubles = [.. Copies.Where(copy => !copy.IsCurrent).Select(copy => $"{copy.Name} is not current")];
        if (client.Denial?.Text is { } denial)
        {
            troubles.Add(denial);
        }

        return troubles.Count > 0 ? HealthCheckResult.Degraded(string.Join("; ", troubles))
            : HealthCheckResult.Healthy(description);
    }
}
