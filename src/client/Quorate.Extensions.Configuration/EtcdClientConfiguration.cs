using Microsoft.Extensions.Configuration;
using Quorate.Client.Connections;

namespace Quorate.Client;

/// <summary>Reads the options of clients from the configuration of a program.</summary>
public static class EtcdClientConfiguration
{
    private const string Endpoints = "endpoints";
    private const string Connection = "connectionString";

    /// <summary>
    /// Reads the client options that are configured under a name. They come from the connection string of this name (see
    /// <see cref="EtcdClientOptions.Parse"/>), from the section of this name (see <see cref="EtcdClientSettings"/>), or from
    /// both. A setting in the section overrides the same setting in the connection string.
    /// </summary>
    /// <exception cref="InvalidOperationException">
    /// Neither exists, a setting is unknown, a value is malformed, or the endpoints are empty.
    /// </exception>
    public static EtcdClientOptions GetEtcdClientOptions(this IConfiguration configuration, string name = "etcd")
    {
        IConfigurationSection section = configuration.GetSection(name);
        string? connection = configuration[$"ConnectionStrings:{name}"] ?? section.Value;
        if (connection is null && !section.GetChildren().Any())
        {
            throw new InvalidOperationException(
                $"the configuration has no connection string \"{name}\" and no section \"{name}\", so it names no etcd cluster");
        }

        try
        {
            Dictionary<string, IConfigurationSection> named = FindSettings(section);
            EtcdClientSettings settings = Read(named);
            string[]? endpoints = named.TryGetValue(Endpoints, out IConfigurationSection? list)
                ? EndpointsOf(configuration, list) : null;
            string? given = string.IsNullOrWhiteSpace(settings.ConnectionString) ? connection ?? settings.ConnectionString
                : settings.ConnectionString;
            (settings.ConnectionString, settings.Endpoints) = (given, endpoints is [] ? null : endpoints);
            EtcdClientOptions options = settings.ToOptions();

            // An empty value usually comes from a variable that was not filled in. Refuse it, because the client would otherwise
            // fall back to its default endpoint on localhost.
            bool isEmpty = list is not null || given?.Trim() is "";
            if (isEmpty && options is { Endpoints.Count: 0, DiscoveryDomain: null, Profile: null or "" })
            {
                throw new ArgumentException("the connection string or the list of endpoints is empty");
            }

            return options;
        }
        catch (ArgumentException error)
        {
            throw new InvalidOperationException($"the settings of the etcd cluster \"{name}\": {error.Message}", error);
        }
    }

    /// <summary>Reads all settings except the endpoints.</summary>
    private static EtcdClientSettings Read(Dictionary<string, IConfigurationSection> named)
    {
        var settings = new EtcdClientSettings { ConnectionString = named.GetValueOrDefault(Connection)?.Value };
        foreach ((string name, IConfigurationSection setting) in named)
        {
            if (name is Endpoints or Connection || setting.Value is not { } value)
            {
                continue;
            }

            try
            {
                ConnectionString.Set(settings, setting.Key, value, "the section");
            }
            catch (ArgumentException) when (value.Length == 0)
            {
                // A setting that cannot be empty, such as a time, keeps its default if its variable was not filled in.
            }
        }

        return settings;
    }

    /// <summary>
    /// Returns the settings of a section under their main names. It refuses unknown ones. If a misspelled one were ignored, the
    /// client would silently use a default, such as the endpoint on localhost.
    /// </summary>
    private static Dictionary<string, IConfigurationSection> FindSettings(IConfigurationSection section)
    {
        Dictionary<string, IConfigurationSection> named = [];
        foreach (IConfigurationSection setting in WithoutComments(section))
        {
            string? name = setting.Key.Equals(Connection, StringComparison.OrdinalIgnoreCase) ? Connection
                : ConnectionString.MainNameOf(setting.Key);
            if (name is null)
            {
                throw new ArgumentException($"there is no setting \"{setting.Key}\"; "
                    + $"there are {string.Join(", ", ConnectionString.Names.Prepend(Connection))}");
            }

            if (!named.TryAdd(name, setting))
            {
                throw new ArgumentException($"\"{named[name].Key}\" and \"{setting.Key}\" are the same setting; remove one");
            }

            IEnumerable<IConfigurationSection> values = name == Endpoints ? WithoutComments(setting) : [setting];
            if (values.FirstOrDefault(each => each.GetChildren().Any()) is { } nested)
            {
                throw new ArgumentException($"\"{nested.Path}\" must be one value");
            }
        }

        return named;
    }

    /// <summary>
    /// Returns the settings of a section, except those whose names begin with two slashes. People use those as comments, which
    /// JSON lacks.
    /// </summary>
    private static IEnumerable<IConfigurationSection> WithoutComments(IConfigurationSection section) =>
        section.GetChildren().Where(each => !each.Key.StartsWith("//", StringComparison.Ordinal));

    /// <summary>Reads a list, or one value in which commas separate the endpoints. Returns null if there is neither.</summary>
    private static string[]? EndpointsOf(IConfiguration configuration, IConfigurationSection setting)
    {
        string?[] list = [.. WithoutComments(setting).Select(each => each.Value)];
        bool usesList = list.Length > 0 && (string.IsNullOrWhiteSpace(setting.Value) || IsListLater(configuration, setting.Path));
        string? text = usesList ? string.Join(',', list) : setting.Value;
        return text?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>
    /// For a setting that exists both as a list and as a single value, returns whether the list comes from a later provider and
    /// so takes precedence. If <c>configuration</c> is not an <c>IConfigurationRoot</c>, its providers are not accessible. The
    /// single value then wins, because it usually comes from the environment.
    /// </summary>
    private static bool IsListLater(IConfiguration configuration, string path)
    {
        foreach (IConfigurationProvider provider in (configuration as IConfigurationRoot)?.Providers.Reverse() ?? [])
        {
            bool hasList = provider.GetChildKeys([], path).Any(), hasValue = provider.TryGet(path, out _);
            if (hasList && hasValue)
            {
                return provider is ChainedConfigurationProvider { Configuration: var chained } ? IsListLater(chained, path)
                    : throw new ArgumentException($"\"{path}\" is set both as one value and as a list");
            }

            if (hasList || hasValue)
            {
                return hasList;
            }
        }

        return false;
    }
}
