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

    private Dictionary<string, (string Value, ServiceAddress? Address)> _known = [];

    /// <summary>Reports all registrations, at once and after each change. It ends only with an exception.</summary>
    /// <param name="apply">Gets the addresses in the order of their keys, and the keys without the prefix.</param>
    public async Task FollowAsync(Action<List<(string Key, ServiceAddress Address)>> apply, CancellationToken closing)
    {
        EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix(prefix), closing).ConfigureAwait(false);
        await using (cache.ConfigureAwait(false))
        {
            await foreach (CacheView view in cache.ViewsAsync(closing).ConfigureAwait(false))
            {
                apply(Read(view));
            }
        }

        throw new OperationCanceledException("the watch has ended");
    }

    private List<(string Key, ServiceAddress Address)> Read(CacheView view)
    {
        List<(string, ServiceAddress)> hosts = [];
        Dictionary<string, (string Value, ServiceAddress? Address)> known = [];
        foreach (EtcdPair pair in view.Pairs)
        {
            (string key, string value) = (pair.KeyText, pair.ValueText);
            bool isNew = !_known.TryGetValue(key, out (string Value, ServiceAddress? Address) last);
            ServiceAddress? address = last.Value == value ? last.Address : ServiceAddress.Parse(pair.Value);
            known[key] = (value, address);
            if (address is not null)
            {
                hosts.Add((key[prefix.Length..], address));
            }
            else if (isNew || last.Address is not null)
            {
                LogSkipped(key);
            }
        }

        _known = known;
        return hosts;
    }

    [LoggerMessage(1, LogLevel.Warning, "The value of {Key} is skipped: it is neither a URL nor JSON with a host in \"Addr\"")]
    private partial void LogSkipped(string key);
}
