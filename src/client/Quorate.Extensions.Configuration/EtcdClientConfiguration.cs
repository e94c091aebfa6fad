using Microsoft.Extensions.Configuration;

namespace Quorate.Client;

/// <summary>Reads the options of clients from the configuration of a program.</summary>
public static class EtcdClientConfiguration
{
    /// <summary>
    /// Reads the options with a name. They come from the connection string of this name (see
    /// <see cref="EtcdClientOptions.Parse"/>), from the section of this name (see <see cref="EtcdClientSettings"/>), or from
    /// both. A setting in the section overrides the same setting in the connection string.
    /// </summary>
    /// <exception cref="InvalidOperationException">Neither exists, or a value is malformed.</exception>
    public static EtcdClientOptions GetEtcdClientOptions(this IConfiguration configuration, string name = "etcd")
    {
        IConfigurationSection section = configuration.GetSection(name);
        string? connection = configuration[$"ConnectionStrings:{name}"] ?? section.Value;
        if (connection is null && !section.GetChildren().Any())
        {
            throw new InvalidOperationException(
                $"the configuration has no connection string \"{name}\" and no section \"{name}\", so it names no etcd cluster");
        }

        EtcdClientSettings settings = section.Get<EtcdClientSettings>() ?? new EtcdClientSettings();
        settings.ConnectionString ??= connection;
        try
        {
            return settings.ToOptions();
        }
        catch (ArgumentException error)
        {
            throw new InvalidOperationException($"the settings of the etcd cluster \"{name}\": {error.Message}", error);
        }
    }
}
