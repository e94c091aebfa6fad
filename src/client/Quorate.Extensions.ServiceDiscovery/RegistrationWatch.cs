using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>
/// Follows the addresses under a prefix. A value without an address is skipped, and its key is logged when the key appears with
/// such a value or loses its address.
/// </summary>
internal sealed partial class RegistrationWatch(EtcdClient client, string prefix, ILogger logger)
{
    private readonly ILogger _logger = logger;

    private readonly HashSet<EtcdBytes> _skipped = [];
    private CacheView? _last;

    /// <summary>
    /// Reports the changed registrations, at once and after each change. The first report of this object has all of them. It ends
    /// only with an exception.
    /// </summary>
    /// <param name="apply">Gets the keys without the prefix, each with its address, or with null if it has none any more.</param>
    public async Task FollowAsync(Action<List<(string Key, ServiceAddress? Address)>> apply, CancellationToken closing)
    {
        EtcdCache cache = await EtcdCache.OpenAsync(client, KeyRange.Prefix(prefix), isOptional: true, closing)
            .ConfigureAwait(false);
        await using (cache.ConfigureAwait(false))
        {
            await foreach (CacheView view in cache.ViewsAsync(closing).ConfigureAwait(false))
            {
                apply(Read(view));
            }
        }

        throw new OperationCanceledException("the watch has ended");
    }

    private List<(string Key, ServiceAddress? Address)> Read(CacheView view)
    {
        List<(string, ServiceAddress?)> changes = [];
        foreach ((EtcdBytes key, EtcdPair? pair) in view.ChangesSince(_last))
        {
            ServiceAddress? address = pair is null ? null : ServiceAddress.Parse(pair.Value);
            changes.Add((System.Text.Encoding.UTF8.GetString(key.Memory.Span)[prefix.Length..], address));
            if (pair is null || address is not null)
            {
                _skipped.Remove(key);
            }
            else if (_skipped.Add(key))
            {
                LogSkipped(pair.KeyText);
            }
        }

        _last = view;
        return changes;
    }

    [LoggerMessage(1, LogLevel.Warning, "The value of {Key} is skipped: it is neither a URL nor JSON with a host in \"Addr\"")]
    private partial void LogSkipped(string key);
}
