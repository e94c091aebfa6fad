namespace Quorate.Extensions.Hosting;

/// <summary>Options for a typed cache.</summary>
public sealed class EtcdCacheOptions
{
    /// <inheritdoc cref="LeaderElectedOptions.Client"/>
    public string? Client { get; set; }

    /// <summary>
    /// The key with which services get the cache, through <c>[FromKeyedServices(key)]</c>; null for none. Several caches of one
    /// type need different keys.
    /// </summary>
    public object? ServiceKey { get; set; }

    /// <summary>
    /// Whether the host may start while the cluster does not answer, or a limit refuses the read. The cache is then empty until
    /// a read succeeds.
    /// </summary>
    public bool Optional { get; set; }
}
