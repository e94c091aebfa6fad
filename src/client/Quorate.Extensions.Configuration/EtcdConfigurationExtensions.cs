using Quorate.Client;
using Quorate.Extensions.Configuration;

namespace Microsoft.Extensions.Configuration;

/// <summary>Adds etcd as a source of settings.</summary>
public static class EtcdConfigurationExtensions
{
    /// <summary>
    /// Adds all keys with a prefix as settings. In the names of keys, <c>/</c> and <c>:</c> separate sections. The address of the
    /// cluster comes from the connection string "etcd" or the section "etcd", which an earlier source must provide.
    /// </summary>
    /// <param name="optional">
    /// If true, the program starts even if the cluster does not answer, a limit refuses the read, or a value is malformed JSON.
    /// It gets the missing settings as soon as they can be read.
    /// </param>
    /// <exception cref="InvalidOperationException">The configuration has no address of a cluster.</exception>
    /// <exception cref="Quorate.EtcdException">The cluster does not answer, or refuses to show the keys.</exception>
    /// <exception cref="InvalidDataException">A value is malformed JSON.</exception>
    public static IConfigurationBuilder AddEtcd(this IConfigurationBuilder builder, string prefix, bool optional = false) =>
        builder.AddEtcd(prefix, source => source.Optional = optional);

    /// <summary>Adds all keys with a prefix as settings, from a cluster that the caller specifies.</summary>
    /// <exception cref="Quorate.EtcdException">The cluster does not answer, or refuses to show the keys.</exception>
    /// <exception cref="InvalidDataException">A value is malformed JSON.</exception>
    public static IConfigurationBuilder AddEtcd(this IConfigurationBuilder builder, string prefix, EtcdClientOptions client,
        bool optional = false) => builder.AddEtcd(prefix, source => (source.Client, source.Optional) = (client, optional));

    /// <summary>Adds all keys with a prefix as settings, with every option that the source has.</summary>
    /// <exception cref="InvalidOperationException">The configuration has no address of a cluster.</exception>
    /// <exception cref="Quorate.EtcdException">The cluster does not answer, or refuses to show the keys.</exception>
    /// <exception cref="InvalidDataException">A value is malformed JSON.</exception>
    public static IConfigurationBuilder AddEtcd(this IConfigurationBuilder builder, string prefix,
        Action<EtcdConfigurationSource> configure)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var source = new EtcdConfigurationSource { Prefix = prefix };
        configure(source);
        if (source.Client is null)
        {
            IConfiguration present = builder as IConfiguration ?? builder.Build();
            source.Client = present.GetEtcdClientOptions();
            if (!ReferenceEquals(present, builder))
            {
                (present as IDisposable)?.Dispose();
            }
        }

        return builder.Add(source);
    }
}
