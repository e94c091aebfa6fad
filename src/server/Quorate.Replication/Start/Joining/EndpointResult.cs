namespace Quorate.Replication.Start.Joining;

/// <summary>The answer of one endpoint, or why it gave none.</summary>
internal sealed record EndpointResult<T>(JoinEndpoint Endpoint, T? Answer, EtcdException? Error)
    where T : class
{
    public string? Failure => Error?.Advice is null ? Error?.Message : $"{Error.Message} ({Error.Advice})";

    public override string ToString() => $"{Endpoint}: {Failure}";

    /// <summary>Asks at all addresses of all URLs at once. A URL without an address has one failed outcome.</summary>
    public static async Task<EndpointResult<T>[]> OfAllAsync(IJoinNetwork network, IEnumerable<string> urls,
        Func<JoinEndpoint, Task<T>> ask, CancellationToken cancellation, Func<JoinEndpoint, bool>? selects = null) =>
        [.. (await Task.WhenAll(urls.Select(url => OfUrlAsync(network, url, ask, selects ?? (_ => true), cancellation)))
            .ConfigureAwait(false)).SelectMany(outcomes => outcomes)];

    private static async Task<EndpointResult<T>[]> OfUrlAsync(IJoinNetwork network, string url, Func<JoinEndpoint, Task<T>> ask,
        Func<JoinEndpoint, bool> selects, CancellationToken cancellation)
    {
        try
        {
            IReadOnlyList<JoinEndpoint> endpoints = await network.ResolveAsync(url, cancellation).ConfigureAwait(false);
            return await Task.WhenAll(endpoints.Where(selects).Select(endpoint => OfAsync(endpoint, ask))).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            return [new(new JoinEndpoint(url), null, error)];
        }
    }

    public static async Task<EndpointResult<T>> OfAsync(JoinEndpoint endpoint, Func<JoinEndpoint, Task<T>> ask)
    {
        try
        {
            return new(endpoint, await ask(endpoint).ConfigureAwait(false), null);
        }
        catch (EtcdException error)
        {
            return new(endpoint, null, error);
        }
    }
}
