using Grpc.Core;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Quorate.Protocol.Text;

namespace Quorate.Client.DependencyInjection;

/// <summary>
/// Reports the cluster as healthy if it answers a linearizable read. The error "permission denied" counts as an answer, like in
/// etcd's own health check. The result is degraded while a background task of the client, such as an election or a registration,
/// is denied its keys. With <c>AddEtcd</c>, it is also degraded while a cache or the settings are not current, or have a
/// value that does not parse.
/// </summary>
public sealed class EtcdHealthCheck(EtcdClient client) : IHealthCheck
{
    private const string Key = "health";
    private const int MostNamedKeys = 10;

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

    private static IEnumerable<string> TroublesOf(IClusterCopy copy)
    {
        if (!copy.IsCurrent)
        {
            yield return $"{copy.Name} is not current";
        }

        if (copy.BadKeys is { Count: > 0 } keys)
        {
            string more = keys.Count > MostNamedKeys ? $" and {keys.Count - MostNamedKeys} more" : "";
            string named = string.Join(", ", keys.Take(MostNamedKeys).Select(key => InvisibleCharEscaper.OneLine(key)));
            yield return $"{copy.Name} cannot parse the value of {named}{more}";
        }
    }

    private HealthCheckResult Answered(string? description)
    {
        List<string> troubles = [.. Copies.SelectMany(TroublesOf)];
        if (client.Denial?.Text is { } denial)
        {
            troubles.Add(denial);
        }

        return troubles.Count > 0 ? HealthCheckResult.Degraded(string.Join("; ", troubles))
            : HealthCheckResult.Healthy(description);
    }
}
