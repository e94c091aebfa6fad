namespace Quorate.Client;

/// <summary>State that a program keeps a copy of, and that the health check asks about.</summary>
internal interface IClusterCopy
{
    /// <summary>What it is, such as "the cache of shops/".</summary>
    string Name { get; }

    bool IsCurrent { get; }

    /// <summary>The keys whose current values do not parse.</summary>
    IReadOnlyCollection<string> BadKeys { get; }

    /// <summary>The options of the client that reads it.</summary>
    EtcdClientOptions ClientOptions { get; }
}
