namespace Quorate.Extensions.Hosting;

/// <summary>How a registration is stored. The formats have different keys, so a host can register in both.</summary>
public enum EtcdRegistrationFormat
{
    /// <summary>The URL as text, at <c>NAME/HOST:PORT</c>. The resolver in etcd's Go client ignores such a value.</summary>
    Url,

    /// <summary>
    /// The JSON of the resolver in etcd's Go client, at <c>NAME/HOST:PORT.json</c>. Quorate's service discovery reads it since
    /// version 0.4.0.
    /// </summary>
    Json,
}
