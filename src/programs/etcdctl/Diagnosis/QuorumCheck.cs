using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Diagnosis;

/// <summary>
/// Determines why a cluster has no quorum, after a call has failed. It uses only calls that a member answers without a leader.
/// </summary>
/// <param name="options">
/// The client options of the failed command. They must have no user, because a login needs a leader.
/// </param>
internal sealed class QuorumCheck(EtcdClientOptions options)
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Returns a text that says what is wrong with the cluster and how to learn more or recover; null if no member answers, or
    /// the cluster seems to work.
    /// </summary>
    public async Task<string?> ExplainAsync()
    {
        Task<Exception?[]> asking = Task.WhenAll(options.Endpoints.Select(RequireLeaderAsync));
        if (await FirstAsync(options.Endpoints.Select(JudgeAsync)).ConfigureAwait(false) is not { } verdict)
        {
            // No member has given a verdict, which is its assessment of the cluster's health. With authentication that is
            // expected, because listing the members needs a login, and a login needs a quorum. The remaining checks work without
            // a login.
            Exception?[] errors = await asking.ConfigureAwait(false);
            if (errors.Any(error => error is EtcdException { Kind: EtcdErrorKind.NoLeader }))
            {
                return "The cluster has no leader, as seen from here. The log of the member names the voters that are missing, "
                    + "and what to do.";
            }

            IEnumerable<string> responding = options.Endpoints.Where((_, index) =>
                errors[index] is null or EtcdException { Code: not (StatusCode.Unavailable or StatusCode.DeadlineExceeded) });
            return (await Task.WhenAll(responding.Select(IsStalledAsync)).ConfigureAwait(false)).Contains(true)
                ? "The member makes no progress, so logins fail. /readyz?verbose of each member names what is stalled there."
                : null;
        }

        IEnumerable<Concern> faults = verdict.Concerns.Where(concern => concern.IsFault);
        return verdict.FailureTolerance >= 0 ? null : string.Join('\n',
            [$"The cluster {verdict.Summary}, as seen from here.", .. faults.Select(concern => concern.ToString())]);
    }

    private Task<ClusterVerdict?> JudgeAsync(string endpoint) =>
        TryAsync<ClusterVerdict?>(endpoint, async client => await client.GetVerdictAsync().ConfigureAwait(false), _ => null);

    /// <summary>
    /// Makes a call that requires a leader, and returns its error, if any. That reveals a missing leader even without a login,
    /// because a member checks the header "hasleader" before the permissions.
    /// </summary>
    private Task<Exception?> RequireLeaderAsync(string endpoint) => TryAsync<Exception?>(endpoint, async client =>
    {
        // The call only reads, but isRead is false so that the client makes one attempt and does not retry.
        await client.CallAsync((calls, call) => new Maintenance.MaintenanceClient(calls)
            .StatusAsync(new StatusRequest(), call.WithHeaders([ClusterConnection.HasLeader])), isRead: false)
            .ConfigureAwait(false);
        return null;
    }, error => error);

    /// <summary>
    /// Asks the member's readiness probe whether it makes progress. That works without a login, and so without a quorum.
    /// </summary>
    private Task<bool> IsStalledAsync(string endpoint) => TryAsync(endpoint, async client =>
    {
        using var limit = new CancellationTokenSource(s_limit);
        IReadOnlyList<EndpointAddress> addresses =
            await new EndpointResolver(client.Options).ResolveAsync(endpoint, limit.Token).ConfigureAwait(false);
        await MemberHttp.GetAsync(client.Connection, addresses[0], "/readyz/progress", limit.Token).ConfigureAwait(false);
        return false;
    }, error => error is HttpRequestException { StatusCode: HttpStatusCode.ServiceUnavailable });

    private async Task<T> TryAsync<T>(string endpoint, Func<EtcdClient, Task<T>> call, Func<Exception, T> failed)
    {
        try
        {
            await using var client = new EtcdClient(options with { Endpoints = [endpoint], CallTimeout = s_limit });
            return await call(client).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or ArgumentException or FormatException or HttpRequestException
            or OperationCanceledException or SocketException)
        {
            return failed(error);
        }
    }

    /// <summary>
    /// Returns the first result that is not null, without waiting for the other tasks; null if all results are null.
    /// </summary>
    private static async Task<T?> FirstAsync<T>(IEnumerable<Task<T?>> tasks)
        where T : class
    {
        await foreach (Task<T?> task in Task.WhenEach(tasks).ConfigureAwait(false))
        {
            if (await task.ConfigureAwait(false) is { } answer)
            {
                return answer;
            }
        }

        return null;
    }
}
