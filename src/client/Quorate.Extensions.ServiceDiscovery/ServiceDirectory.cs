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
    private ILookup<string, ServiceAddress>? _hosts;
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

            return ([.. _hosts?[name].Distinct() ?? []], change.Token);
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
            await _watch.FollowAsync(hosts =>
            {
                Apply(ByName(hosts));
                _tried.TrySetResult();
            }, closing).ConfigureAwait(false);
        }
        finally
        {
            _tried.TrySetResult();
        }
    }

    private void Apply(ILookup<string, ServiceAddress> hosts)
    {
        List<CancellationTokenSource> changed = [];
        lock (_lock)
        {
            foreach (string name in _changes.Keys.Where(name => !hosts[name].SequenceEqual(_hosts?[name] ?? [])).ToArray())
            {
                _changes.Remove(name, out CancellationTokenSource? change);
                changed.Add(change!);
            }

            _hosts = hosts;
        }

        changed.ForEach(change => _loop.Try("a subscriber to changes", change.Cancel));
    }

    /// <summary>Groups the addresses by the name of their service, which is the part of the key before the last slash.</summary>
    private static ILookup<string, ServiceAddress> ByName(List<(string Key, ServiceAddress Address)> hosts) =>
        hosts.Where(host => host.Key.LastIndexOf('/') > 0)
            .ToLookup(host => host.Key[..host.Key.LastIndexOf('/')], host => host.Address, StringComparer.OrdinalIgnoreCase);
}
