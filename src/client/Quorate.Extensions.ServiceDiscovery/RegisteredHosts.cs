namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>The addresses of one service, in the order of their keys. It is not thread-safe.</summary>
internal sealed class RegisteredHosts
{
    private readonly SortedDictionary<string, ServiceAddress> _byKey = new(StringComparer.Ordinal);

    public IReadOnlyCollection<ServiceAddress> Addresses => _byKey.Values;

    /// <summary>Returns whether anything has changed.</summary>
    /// <param name="address">Null to remove the key.</param>
    public bool Set(string key, ServiceAddress? address)
    {
        if (address is null)
        {
            return _byKey.Remove(key);
        }

        bool isNew = !address.Equals(_byKey.GetValueOrDefault(key));
        _byKey[key] = address;
        return isNew;
    }
}
