using System.Collections.Concurrent;
using Quorate.Client;

namespace Quorate.Extensions.Hosting;

/// <summary>
/// Limits how long a stopping host waits for the revocation of a lease: one call timeout, but only 250 ms if the previous
/// revocation through the same client timed out. A host stops its services one after another, so in an outage their full timeouts
/// would add up.
/// </summary>
internal sealed class LeaseRevokeTimeout
{
    private static readonly TimeSpan s_withoutCallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The wait after an earlier revocation has timed out. It is still long enough if the cluster has recovered meanwhile.
    /// </summary>
    private static readonly TimeSpan s_duringOutage = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<EtcdClient, bool> _hasTimedOut = [];

    /// <summary>
    /// Waits for a revocation within the budget. If the time runs out, the revocation continues in the background until the
    /// client is disposed.
    /// </summary>
    public async Task WaitAsync(EtcdClient client, Task revocation, CancellationToken cancellation)
    {
        if (revocation.IsCompleted)
        {
            return;
        }

        TimeProvider time = client.Options.TimeProvider;
        TimeSpan timeout = client.Options.CallTimeout ?? s_withoutCallTimeout;
        TimeSpan limit = _hasTimedOut.GetValueOrDefault(client) && s_duringOutage < timeout ? s_duringOutage : timeout;
        long start = time.GetTimestamp();
        await revocation.WaitAsync(limit, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A revocation that times out completes without an error, so the elapsed time has to show it. The margin is needed
        // because the revocation's own timeout started slightly before this wait.
        _hasTimedOut[client] = time.GetElapsedTime(start) >= limit * 0.9;
    }
}
