namespace Quorate.Storage.Bolt;

/// <summary>
/// A scope in which this thread must not wait for the disk, because it serves other calls too. Where the system can tell, the use
/// of a page that is not in the page cache throws <see cref="PageNotCachedException"/>. The caller then repeats its step on a
/// thread that may wait. A page that has left the cache since its last check, about a second ago at most, is not noticed.
/// </summary>
internal readonly ref struct CachedReads
{
    [ThreadStatic]
    private static bool t_areRequired;

    private readonly bool _wereRequired;

    private CachedReads(bool wereRequired) => _wereRequired = wereRequired;

    public static bool AreRequired => t_areRequired;

    public static CachedReads Require()
    {
        var scope = new CachedReads(t_areRequired);
        t_areRequired = true;
        return scope;
    }

    public void Dispose() => t_areRequired = _wereRequired;
}
