using System.Reflection;
using Microsoft.Extensions.Configuration;
using Quorate.Client.Connections;

namespace Quorate.Client;

/// <summary>Reads the options of clients from the configuration of a program.</summary>
public static class EtcdClientConfiguration
{
    private const string Endpoints = nameof(EtcdClientSettings.Endpoints);

    private static readonly string[] s_settings = [.. typeof(EtcdClientSettings).GetProperties().Select(each => each.Name)];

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
            CheckNames(section);
            EtcdClientSettings settings = Read(section);
            string[]? endpoints = EndpointsOf(configuration, section.GetSection(Endpoints));
            string? given = string.IsNullOrWhiteSpace(settings.ConnectionString) ? connection ?? settings.ConnectionString
                : settings.ConnectionString;
            (settings.ConnectionString, settings.Endpoints) = (given, endpoints is [] ? null : endpoints);
            EtcdClientOptions options = settings.ToOptions();

            // An empty value usually comes from a variable that was not filled in. Refuse it, because the client would otherwise
            // fall back to its default endpoint on localhost.
            bool isEmpty = section.GetChildren().Any(each => each.Key.Equals(Endpoints, StringComparison.OrdinalIgnoreCase))
                || given?.Trim() is "";
            return isEmpty && options is { Endpoints.Count: 0, DiscoveryDomain: null, Profile: null or "" }
                ? throw new ArgumentException("the connection string or the list of endpoints is empty") : options;
        }
        catch (ArgumentException error)
        {
            throw new InvalidOperationException($"the settings of the etcd cluster \"{name}\": {error.Message}", error);
        }
    }

    /// <summary>
    /// Reads all settings of the section except the endpoints. An empty value keeps the default, unless the setting's type is
    /// string.
    /// </summary>
    private static EtcdClientSettings Read(IConfigurationSection section)
    {
        var settings = new EtcdClientSettings { ConnectionString = section[nameof(EtcdClientSettings.ConnectionString)] };
        foreach (PropertyInfo setting in typeof(EtcdClientSettings).GetProperties())
        {
            if (setting.Name is not (Endpoints or nameof(EtcdClientSettings.ConnectionString))
                && section[setting.Name] is { } value && (value.Length > 0 || setting.PropertyType == typeof(string)))
            {
                ConnectionString.Set(settings, setting.Name, value, "the section");
            }
        }

        return settings;
    }

    /// <summary>
    /// Refuses unknown settings. If a misspelled one were ignored, the client would silently use a default, such as the endpoint
    /// on localhost.
    /// </summary>
    private static void CheckNames(IConfigurationSection section)
    {
        foreach (IConfigurationSection setting in WithoutComments(section))
        {
            if (!s_settings.Contains(setting.Key, StringComparer.OrdinalIgnoreCase))
            {
                throw new ArgumentException($"there is no setting \"{setting.Key}\"; there are {string.Join(", ", s_settings)}");
            }

            bool isList = setting.Key.Equals(Endpoints, StringComparison.OrdinalIgnoreCase);
            if ((isList ? WithoutComments(setting) : [setting]).FirstOrDefault(each => each.GetChildren().Any()) is { } nested)
            {
                throw new ArgumentException($"\"{nested.Path}\" must be one value");
            }
        }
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
