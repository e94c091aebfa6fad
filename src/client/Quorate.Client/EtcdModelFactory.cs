namespace Quorate.Client;

/// <summary>Creates results for mocks. All other results, and the exceptions, have public constructors.</summary>
public static class EtcdModelFactory
{
    /// <summary>Creates a pair from text or bytes.</summary>
    public static EtcdPair EtcdPair(EtcdBytes key, EtcdBytes value, long createRevision = 1, long modRevision = 1,
        long version = 1, long lease = 0) => new(key.Memory, value.Memory, createRevision, modRevision, version, lease);

    /// <summary>Creates a view of a cache from pairs in any order.</summary>
    public static CacheView CacheView(IEnumerable<EtcdPair> pairs, long revision = 1) =>
        new(revision, Client.CacheView.Empty.Union(pairs));

    /// <summary>Creates a view of a typed cache. It has only the values, and no pairs.</summary>
    public static CacheView<T> CacheView<T>(IEnumerable<KeyValuePair<string, T>> values, long revision = 1) =>
        Client.CacheView<T>.Of("", revision, values);
}
