using Quorate.Client;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>
/// Holds the URLs of all registered services and keeps them up to date with one watch. The watch starts with the first request.
/// </summary>
internal sealed class ServiceDirectory(EtcdClient client, string prefix) : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, CancellationTokenSource> _changes = [];
    private readonly CancellationTokenSource _closing = new();
    private readonly TaskCompletionSource _tried = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private CacheView? _view;
    private Task? _following;

    /// <summary>
    /// Returns the URLs of a service, and a token that is cancelled when they change. The list is empty if the cluster has not
    /// answered yet.
    /// </summary>
    public async Task<(IReadOnlyList<Uri> Urls, CancellationToken Changed)> FindAsync(string name, CancellationToken cancellation)
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, this);
            _following ??= Task.Run(FollowAsync);
        }

        await _tried.Task.WaitAsync(cancellation).ConfigureAwait(false);
        lock (_lock)
        {
            if (!_changes.TryGetValue(name, out CancellationTokenSource? change))
            {
                _changes[name] = change = new CancellationTokenSource();
            }

            return ([.. UrlsOf(_view, name)], change.Token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await (_following ?? Task.CompletedTask).ConfigureAwait(false);
    }

    private async Task FollowAsync()
    {
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix(prefix), _closing.Token)
                    .ConfigureAwait(false);
                await foreach (CacheView view in cache.ViewsAsync(_closing.Token).ConfigureAwait(false))
                {
                    Apply(view);
                    _tried.TrySetResult();
                }
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException or ObjectDisposedException)
            {
                // The last known URLs stay in use until the cluster answers again.
                _tried.TrySetResult();
                await Task.Delay(s_pause, _closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private void Apply(CacheView view)
    {
        List<CancellationTokenSource> changed = [];
        lock (_lock)
        {
            foreach (string name in _changes.Keys.Where(name => !UrlsOf(_view, name).SequenceEqual(UrlsOf(view, name))).ToArray())
            {
                _changes.Remove(name, out CancellationTokenSource? change);
                changed.Add(change!);
            }

            _view = view;
        }

        changed.ForEach(change => change.Cancel());
    }

    /// <summary>
    /// Returns the distinct URLs of a service. It skips values that are not URLs, and keys with another slash after the name of
    /// the service, because these belong to named endpoints.
    /// </summary>
    private IEnumerable<Uri> UrlsOf(CacheView? view, string name) => view is null ? [] : view.GetPrefix($"{prefix}{name}/")
        .Where(pair => pair.KeyText.LastIndexOf('/') == prefix.Length + name.Length)
        .Select(pair => Uri.TryCreate(pair.ValueText, UriKind.Absolute, out Uri? url) && url.Host.Length > 0 ? url : null)
        .OfType<Uri>().Distinct();
}
