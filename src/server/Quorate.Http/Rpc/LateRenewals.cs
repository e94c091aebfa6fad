using Quorate.Protocol;

namespace Quorate.Http.Rpc;

/// <summary>Clients count a TTL from its arrival, so a renewal must not promise the time that it has spent in a queue.</summary>
internal static class LateRenewals
{
    /// <summary>Returns the update for a <see cref="RequestPipeline"/>. It renews again only if no time is left.</summary>
    public static Func<LeaseKeepAliveResponse, long, Task<LeaseKeepAliveResponse>> Updater(
        Func<long, Task<LeaseKeepAliveResponse>> renew) => (response, seconds) => response.TTL switch
        {
            <= 0 => Task.FromResult(response),
            long ttl when ttl > seconds => Task.FromResult(new LeaseKeepAliveResponse(response) { TTL = ttl - seconds }),
            _ => renew(response.ID),
        };
}
