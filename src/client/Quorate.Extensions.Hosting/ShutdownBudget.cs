using System.Collections.Concurrent;
using Quorate.Client;

namespace Quorate.Extensions.Hosting;

/// <summary>
/// The time that a stopping host waits for the revocation of its leases: one call timeout for each client. A host stops its
/// services one after another, so in an outage their timeouts would otherwise add up.
/// </summary>
internal sealed class ShutdownBudget
{
    private static readonly TimeSpan s_withoutCallTimeout = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<EtcdClient, TimeSpan> _spent = [];

    /// <summary>Waits while time is left. After that the revocation continues until the client is disposed.</summary>
    public async Task WaitAsync(EtcdClient client, Task revocation, CancellationToken cancellation)
    {
        TimeProvider time = client.Options.TimeProvider;
        TimeSpan left = (client.Options.CallTimeout ?? s_withoutCallTimeout) - _spent.GetValueOrDefault(client);
        if (left > TimeSpan.Zero)
        {
            long start = time.GetTimestamp();
            await revocation.WaitAsync(left, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            TimeSpan waited = time.GetElapsedTime(start);
            _spent.AddOrUpdate(client, waited, (_, spent) => spent + waited);
        }
    }
}
