using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>
/// Holds the hosts of all registered services and keeps them up to date with one watch. The watch starts with the first request.
/// While it fails, the last known hosts stay in use. Names are compared without regard to case, like host names.
/// </summary>
internal sealed class ServiceDirectory(EtcdClient client, string prefix, ILogger logger) : IAsyncDisposable, IDisposable
{
    private readonly Lock _lock = new();
    private readonly BackgroundLoop _loop =
        new($"The discovery of the services {prefix}", logger, client.Options.TimeProvider, client.Denial);
    private readonly RegistrationWatch _watch = new(client, prefix, logger);
    private readonly Dictionary<string, CancellationTokenSource> _changes = new(StringComparer.OrdinalIgnoreCase);
    private readonly CancellationTokenSource _closing = new();
    private readonly TaskCompletionSource _tried = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Dictionary<string, RegisteredHosts> _hosts = new(StringComparer.OrdinalIgnoreCase);
    private Task? _following;

    /// <summary>
    /// Returns the hosts of a service, and a token that is cancelled when they change. It waits for the first attempt to read the
    /// registrations. If no attempt has succeeded yet, the list is empty.
    /// </summary>
    public async Task<(IReadOnlyList<ServiceAddress> Hosts, CancellationToken Changed)> FindAsync(string name,
        CancellationToken cancellation)
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, this);
            _following ??= Task.Run(() => _loop.RunAsync(FollowAsync, _closing.Token), CancellationToken.None);
        }

        await _tried.Task.WaitAsync(cancellation).ConfigureAwait(false);
        lock (_lock)
        {
            if (!_changes.TryGetValue(name, out CancellationTokenSource? change))
            {
                _changes[name] = change = new CancellationTokenSource();
            }

            return ([.. _hosts.GetValueOrDefault(name)?.Addresses.Distinct() ?? []], change.Token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await (_following ?? Task.CompletedTask).ConfigureAwait(false);
        _tried.TrySetResult();
    }

    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private async Task FollowAsync(CancellationToken closing)
    {
        try
        {
            await _watch.FollowAsync(changes =>
            {
                Apply(changes);
                _tried.TrySetResult();
            }, closing).ConfigureAwait(false);
        }
        finally
        {
            _tried.TrySetResult();
        }
    }

    /// <summary>The name of a key's service is the part before its last slash.</summary>
    private void Apply(List<(string Key, ServiceAddress? Address)> changes)
    {
        List<CancellationTokenSource> changed = [];
        lock (_lock)
        {
            foreach ((string key, ServiceAddress? address) in changes.Where(each => each.Key.LastIndexOf('/') > 0))
            {
                string name = key[..key.LastIndexOf('/')];
                RegisteredHosts hosts = _hosts[name] = _hosts.GetValueOrDefault(name) ?? new RegisteredHosts();
                if (hosts.Set(key, address) && _changes.Remove(name, out CancellationTokenSource? change))
                {
                    changed.Add(change);
                }

                if (hosts.Addresses.Count == 0)
                {
                    _hosts.Remove(name);
                }
            }
        }

        changed.ForEach(change => _loop.Try("a subscriber to changes", change.Cancel));
    }
}
