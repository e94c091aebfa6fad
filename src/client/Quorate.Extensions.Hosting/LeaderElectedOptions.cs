namespace Quorate.Extensions.Hosting;

/// <summary>Options for the election of the host that runs a service.</summary>
public sealed class LeaderElectedOptions
{
    /// <summary>
    /// How long the other hosts wait before they replace a leader that has crashed or lost its connection. A new Raft leader or a
    /// restart of the cluster starts this time again. It is also how long a host waits for its service to stop before it
    /// becomes a candidate again.
    /// </summary>
    public TimeSpan Ttl { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>The value that other programs read to find out who leads. The default is the name of the machine.</summary>
    public string Value { get; set; } = Environment.MachineName;

    /// <summary>
    /// The service key under which the client is registered for dependency injection; null for the client without a key.
    /// </summary>
    public string? Client { get; set; }
}
