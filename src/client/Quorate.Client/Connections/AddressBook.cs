using System.Net.Sockets;
using Quorate.Client.Telemetry;

namespace Quorate.Client.Connections;

/// <summary>
/// The addresses behind the endpoints of a client: a domain has host names in its SRV records, and a host name has IP addresses.
/// Each name is resolved by itself, so a slow one delays no other. Until then, the name stands in the list for its addresses.
/// </summary>
/// <param name="changed">Receives the whole list after each lookup, one call at a time.</param>
internal sealed class AddressBook(EtcdClientOptions options, EndpointResolver resolver, ClientLog log,
    Action<IEnumerable<EndpointAddress>> changed, Predicate<EndpointAddress> isConnected)
{
    /// <summary>Dials that follow each other this closely share a lookup.</summary>
    private static readonly TimeSpan s_fresh = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private List<Entry> _roots = [];
    private long _refreshedAt = options.TimeProvider.GetTimestamp();

    /// <exception cref="ArgumentException">An endpoint is malformed.</exception>
    public void Use(IReadOnlyList<string> endpoints)
    {
        lock (_lock)
        {
            _roots = Merge(_roots, resolver.Parse(endpoints));
            Publish();
        }
    }

    /// <summary>Resolves all names in the background, once in <see cref="EtcdClientOptions.AddressRefresh"/>.</summary>
    public void RefreshIfOld()
    {
        if (options.TimeProvider.GetElapsedTime(Volatile.Read(ref _refreshedAt)) >= options.AddressRefresh)
        {
            lock (_lock)
            {
                Volatile.Write(ref _refreshedAt, options.TimeProvider.GetTimestamp());
                foreach (Entry name in Walk(_roots).Where(entry => entry.Found.Count > 0))
                {
                    _ = LookUpAsync(name);
                }
            }
        }
    }

    /// <summary>
    /// Resolves the names that lead to an address again, because another host may have it by now. While the name servers are slow
    /// or down, the address counts as confirmed.
    /// </summary>
    /// <exception cref="SocketException">The address is outdated, or it is a name, which its addresses replace.</exception>
    public async Task ConfirmAsync(EndpointAddress address)
    {
        Task<SocketException?>[] lookups;
        lock (_lock)
        {
            lookups = [.. Walk(_roots).Where(entry => resolver.IsName(entry.Address) && Has([entry], address))
                .Select(LookUpAsync)];
        }

        bool isName = resolver.IsName(address);
        await ((Task)Task.WhenAll(lookups)).WaitAsync(isName ? Timeout.InfiniteTimeSpan : options.AttemptDelay)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (lookups is [.., { IsCompletedSuccessfully: true, Result: { } error }]
            && (isName || (address.HasHostName && error.SocketErrorCode is SocketError.HostNotFound or SocketError.NoData)))
        {
            throw new SocketException((int)error.SocketErrorCode, error.Message);
        }

        lock (_lock)
        {
            if (isName || !Has(_roots, address))
            {
                throw new SocketException((int)SocketError.HostNotFound, $"{address.Uri.Host} has other addresses now");
            }
        }
    }

    private static IEnumerable<Entry> Walk(List<Entry> entries) => entries.SelectMany(entry => Walk(entry.Found).Prepend(entry));

    private static bool Has(List<Entry> entries, EndpointAddress address) => Walk(entries).Any(entry => entry.Address == address);

    /// <summary>Keeps the known entries, and their order, because name servers rotate theirs.</summary>
    private static List<Entry> Merge(List<Entry> known, IReadOnlyList<EndpointAddress> now) =>
    [
        .. known.Where(entry => now.Contains(entry.Address)),
        .. now.Except(known.Select(entry => entry.Address)).Select(address => new Entry(address)),
    ];

    private void Publish() => changed(Walk(_roots).Where(entry => entry.Found.Count == 0).Select(entry => entry.Address));

    private Task<SocketException?> LookUpAsync(Entry name) =>
        name.Lookup is { } last && (!last.IsCompleted || options.NetworkTime.GetElapsedTime(name.LookedUpAt) < s_fresh) ? last
            : name.Lookup = Task.Run(() => ResolveAsync(name));

    /// <summary>Returns the error of the lookup, or null. After an error, open connections stay in use.</summary>
    private async Task<SocketException?> ResolveAsync(Entry name)
    {
        try
        {
            IReadOnlyList<EndpointAddress> found = await resolver.ExpandAsync(name.Address, default).ConfigureAwait(false);
            lock (_lock)
            {
                // The resolver reports success if the query for only one IP version has failed. That must close no connection.
                IEnumerable<EndpointAddress> kept = name.Found.Select(entry => entry.Address).Where(known => known.HasHostName
                    && isConnected(known) && found.All(each => each.Address.AddressFamily != known.Address.AddressFamily));
                name.Found = Merge(name.Found, [.. found, .. kept]);
                Publish();
            }

            return null;
        }
        catch (Exception error)
        {
            log.NamesNotFound(error.Message);
            return error as SocketException ?? new SocketException((int)SocketError.NoRecovery, error.Message);
        }
        finally
        {
            name.LookedUpAt = options.NetworkTime.GetTimestamp();
        }
    }

    private sealed class Entry(EndpointAddress address)
    {
        public EndpointAddress Address => address;

        public List<Entry> Found { get; set; } = [];

        public Task<SocketException?>? Lookup { get; set; }

        public long LookedUpAt { get; set; }
    }
}
