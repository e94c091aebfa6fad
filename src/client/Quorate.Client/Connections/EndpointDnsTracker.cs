using System.Net.Sockets;
using Quorate.Client.Telemetry;

namespace Quorate.Client.Connections;

/// <summary>
/// Tracks the addresses behind the endpoints of a client: a domain has host names in its SRV records, and a host name has IP
/// addresses. Each name is resolved independently, so a slow lookup delays no other. Until a name is resolved, the published list
/// contains the name itself in place of its addresses.
/// </summary>
/// <param name="changed">Called after each successful lookup and each call of <c>Use</c>, one call at a time.</param>
internal sealed class EndpointDnsTracker(EtcdClientOptions options, EndpointResolver resolver, ClientLog log,
    Action changed, Predicate<EndpointAddress> isConnected)
{
    /// <summary>
    /// How long the result of a lookup is reused, so that connection attempts in quick succession share one lookup.
    /// </summary>
    private static readonly TimeSpan s_fresh = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private List<Entry> _roots = [];
    private volatile IReadOnlyList<string> _names = [];
    private volatile EndpointAddress[] _addresses = [];

    /// <summary>The endpoints as they were given.</summary>
    public IReadOnlyList<string> Names => _names;

    public EndpointAddress[] Addresses => _addresses;

    /// <exception cref="ArgumentException">An endpoint is malformed.</exception>
    public void Use(IReadOnlyList<string> endpoints)
    {
        lock (_lock)
        {
            _roots = Merge(_roots, resolver.Parse(endpoints));
            _names = endpoints;
            Publish();
        }
    }

    /// <summary>Resolves the names that have addresses again, in the background.</summary>
    public void Refresh()
    {
        lock (_lock)
        {
            foreach (Entry name in Walk(_roots).Where(entry => entry.Found.Count > 0))
            {
                _ = LookUpAsync(name);
            }
        }
    }

    /// <summary>Resolves every name once, including those that a domain's records add meanwhile. The task never fails.</summary>
    public async Task ResolveAllAsync()
    {
        HashSet<Entry> seen = [];
        while (LookUpUnseen() is { Length: > 0 } lookups)
        {
            await Task.WhenAll(lookups).ConfigureAwait(false);
        }

        Task[] LookUpUnseen()
        {
            lock (_lock)
            {
                return [.. Walk(_roots).Where(entry => resolver.IsName(entry.Address) && seen.Add(entry)).Select(LookUpAsync)];
            }
        }
    }

    /// <summary>
    /// Checks, before a connection is opened, that the names which led to an address still resolve to it, because the address may
    /// belong to another host by now. While the name servers are slow or down, the address is assumed to be valid.
    /// </summary>
    /// <exception cref="SocketException">
    /// The names no longer resolve to the address. It is also thrown if the address is itself an unresolved name, because calls
    /// must use the addresses that its lookup publishes.
    /// </exception>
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

    /// <summary>
    /// Combines the known entries with the result of a new lookup. Addresses that remain keep their entries and their order,
    /// because name servers rotate the order of their answers, which must not look like a change.
    /// </summary>
    private static List<Entry> Merge(List<Entry> known, IReadOnlyList<EndpointAddress> now) =>
    [
        .. known.Where(entry => now.Contains(entry.Address)),
        .. now.Except(known.Select(entry => entry.Address)).Select(address => new Entry(address)),
    ];

    private void Publish()
    {
        _addresses = [.. Walk(_roots).Where(entry => entry.Found.Count == 0).Select(entry => entry.Address)];
        changed();
    }

    private Task<SocketException?> LookUpAsync(Entry name) =>
        name.Lookup is { } last && (!last.IsCompleted || options.NetworkTime.GetElapsedTime(name.LookedUpAt) < s_fresh) ? last
            : name.Lookup = Task.Run(() => ResolveAsync(name));

    /// <summary>
    /// Looks up a name and publishes its addresses. Returns null on success, and otherwise the error. After an error the known
    /// addresses are kept, so open connections stay in use.
    /// </summary>
    private async Task<SocketException?> ResolveAsync(Entry name)
    {
        try
        {
            IReadOnlyList<EndpointAddress> found = await resolver.ExpandAsync(name.Address, default).ConfigureAwait(false);
            lock (_lock)
            {
                // A lookup reports success even if the query for one IP version has failed. So if the result has no address of
                // some version, keep the connected addresses of that version, whose connections would otherwise be closed.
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
