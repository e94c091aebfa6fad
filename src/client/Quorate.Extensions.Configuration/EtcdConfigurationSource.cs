using Microsoft.Extensions.Configuration;
using Quorate.Client;

namespace Quorate.Extensions.Configuration;

/// <summary>A source that turns the keys with a prefix into settings.</summary>
public sealed class EtcdConfigurationSource : IConfigurationSource
{
    /// <summary>The prefix of the keys. It is not part of the names of the settings.</summary>
    public required string Prefix { get; set; }

    /// <summary>
    /// How to reach the cluster; if it is null, <c>AddEtcd</c> reads it from the connection string "etcd" or the section "etcd".
    /// The program waits for the settings for at most <see cref="EtcdClientOptions.CallTimeout"/> when it starts.
    /// </summary>
    public EtcdClientOptions? Client { get; set; }

    /// <summary>
    /// Whether the program may start while the cluster does not answer, a limit refuses the read, or a value is malformed JSON.
    /// With <c>ReloadOnChange</c>, it gets the missing settings as soon as they can be read.
    /// </summary>
    public bool Optional { get; set; }

    /// <summary>Whether later changes in the cluster change the settings of the running program. The default is true.</summary>
    public bool ReloadOnChange { get; set; } = true;

    /// <summary>
    /// A file for the last known settings, or null for none. The program starts with them if the cluster does not answer. On
    /// Unix, only the user who runs the program can read the file, because settings may be secret.
    /// </summary>
    public string? StateFile { get; set; }

    public IConfigurationProvider Build(IConfigurationBuilder builder) => new EtcdConfigurationProvider(this);
}
