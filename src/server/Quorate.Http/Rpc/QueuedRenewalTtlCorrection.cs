using Quorate.Protocol;

namespace Quorate.Http.Rpc;

/// <summary>Corrects responses to lease renewals that have waited in a queue.</summary>
/// <remarks>
/// A client counts the time to live from the arrival of the response, but the leader counts it from the renewal. If a response
/// that has waited still reported the full time, the client would rely on its lease, and on a lock that it holds with it, after
/// the lease has expired. So the whole seconds of the wait are subtracted.
/// </remarks>
internal static class QueuedRenewalTtlCorrection
{
    /// <summary>
    /// Returns the function with which a <see cref="PipelinedStreamHandler"/> corrects a response. That function subtracts the
    /// seconds that the response has waited from its time to live, or renews the lease again if no time would be left. A response
    /// that reports no time to live stays as it is.
    /// </summary>
    public static Func<LeaseKeepAliveResponse, long, Task<LeaseKeepAliveResponse>> Updater(
        Func<long, Task<LeaseKeepAliveResponse>> renew) => (response, seconds) => response.TTL switch
        {
            <= 0 => Task.FromResult(response),
            long ttl when ttl > seconds => Task.FromResult(new LeaseKeepAliveResponse(response) { TTL = ttl - seconds }),
            _ => renew(response.ID),
        };
}
