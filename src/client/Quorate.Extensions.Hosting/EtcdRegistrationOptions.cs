namespace Quorate.Extensions.Hosting;

/// <summary>Options for the registration of a service.</summary>
public sealed class EtcdRegistrationOptions
{
    /// <summary>
    /// How long the registration remains after the host has crashed or lost its connection. A new Raft leader or a restart of the
    /// cluster starts this time again.
    /// </summary>
    public TimeSpan Ttl { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>The prefix of the keys of all services.</summary>
    public string Prefix { get; set; } = "services/";

    /// <summary>How the registration is stored. Clients in Go need <see cref="EtcdRegistrationFormat.Json"/>.</summary>
    public EtcdRegistrationFormat Format { get; set; }

    /// <summary>
    /// The service key under which the client is registered for dependency injection; null for the client without a key.
    /// </summary>
    public string? Client { get; set; }
}
