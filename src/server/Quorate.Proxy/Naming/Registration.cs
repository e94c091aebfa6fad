using System.Text.Json;
using Quorate.Client;
using Quorate.Diagnostics.Logging;

namespace Quorate.Proxy.Naming;

/// <summary>
/// Registers this proxy in the cluster, so that clients and other proxies can find it. The registration is the key PREFIX/ADDRESS
/// with a lease. Its value has the format of etcd's naming scheme (spec 03 §7.1, 06 §19).
/// </summary>
internal sealed class Registration(EtcdClient client, string address, string prefix, TimeSpan ttl, EtcdLog log)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private static string HostName => Environment.MachineName;

    /// <summary>
    /// Registers the proxy, and registers it again whenever the lease is lost, until cancelled. Returns at once if no key prefix
    /// for registrations is configured.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (prefix.Length > 0 && !cancellation.IsCancellationRequested)
        {
            try
            {
                await using EtcdSession session = await client.OpenSessionAsync(ttl, cancellation).ConfigureAwait(false);
                string name = JsonSerializer.Serialize(new RegistrationMetadata(HostName),
                    RegistrationJsonContext.Plain.RegistrationMetadata);
                byte[] entry = JsonSerializer.SerializeToUtf8Bytes(
                    new RegistrationValue(0, address, name), RegistrationJsonContext.Plain.RegistrationValue);
                await client.PutAsync($"{prefix}/{address}", entry, session.LeaseId, cancellation).ConfigureAwait(false);
                log.Info("registered session with lease", ("addr", address), ("lease-ttl", (long)ttl.TotalSeconds));
                using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellation, session.Lost);
                await Task.Delay(Timeout.Infinite, ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (EtcdException error)
            {
                log.Warn("failed to register session", ("error", error.Message));
                await Task.Delay(s_pause, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    /// <summary>
    /// Returns the names and addresses of all registered proxies. If no key prefix for registrations is configured, returns only
    /// this proxy.
    /// </summary>
    public async Task<IReadOnlyList<(string Name, string Url)>> ListAsync(CancellationToken cancellation)
    {
        if (prefix.Length == 0)
        {
            return [(HostName, address)];
        }

        List<(string, string)> found = [];
        foreach (EtcdPair pair in await client.GetPrefixAsync(prefix + "/", cancellation).ConfigureAwait(false))
        {
            try
            {
                RegistrationValue? entry =
                    JsonSerializer.Deserialize(pair.Value.Span, RegistrationJsonContext.Plain.RegistrationValue);
                string name = entry?.Metadata is { Length: > 0 } metadata
                    ? JsonSerializer.Deserialize(metadata, RegistrationJsonContext.Plain.RegistrationMetadata)?.Name ?? "" : "";
                found.Add((name, entry?.Addr ?? ""));
            }
            catch (JsonException)
            {
                // This key under the prefix does not hold a proxy's registration, so leave it out of the list.
            }
        }

        return found;
    }
}
