using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>Reads the ETCD_ variables (spec 06 §2).</summary>
internal static class EnvironmentVariables
{
    /// <summary>Adds the values of the variables to those of the command line.</summary>
    /// <exception cref="OptionsException">A value is invalid.</exception>
    /// <exception cref="ShadowedVariableException">
    /// A variable's flag has another value on the command line. This is thrown only for flags that Go etcd has; for Quorate's
    /// own, the command line wins.
    /// </exception>
    public static void AddTo(ConfiguredValues configured, IReadOnlyDictionary<string, string> environment)
    {
        Dictionary<string, FlagDefinition> byVariable = ServerFlags.All.ToDictionary(flag => flag.Variable);
        var renamed = new List<(LegacyEtcdFlag Flag, string Value)>();
        foreach ((string variable, string given) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (!variable.StartsWith("ETCD_", StringComparison.Ordinal)
                || variable is "ETCD_CONFIG_FILE" or "ETCD_UNSUPPORTED_ARCH" or "ETCD_VERIFY")
            {
                continue;
            }

            string value = Unquote(given);
            if (variable == "ETCD_VERSION")
            {
                configured.Warn("cannot set special environment variable", ("key", variable), ("value", UrlLogin.Hide(value)));
            }
            else if (LegacyEtcdFlag.FindVariable(variable) is { } old && old.Accepts(value))
            {
                configured.Warn(old.Warning(value), ("environment-variable", variable));
                if (old.Flag is not null && value.Length > 0)
                {
                    Validate(old.Flag, variable, value);
                    renamed.Add((old, value));
                }
            }
            else if (!byVariable.TryGetValue(variable, out FlagDefinition? flag))
            {
                // The value is left out, because the name may be a misspelling of one that takes a password.
                configured.Warn("unrecognized environment variable", ("environment-variable", variable));
            }
            else if (configured.Values.TryGetValue(flag.Name, out string? ofFlag))
            {
                if (!flag.IsOnlyInQuorate && value != ofFlag)
                {
                    throw new ShadowedVariableException(variable);
                }

                configured.Info("ignored environment variable, because its flag is given", ("variable-name", variable));
            }
            else if (value.Length > 0)
            {
                Validate(flag, variable, value);
                configured.Values[flag.Name] = value;
                configured.Info("recognized and used environment variable",
                    ("variable-name", variable), ("variable-value", Secrets.Hide(variable, value)));
            }
        }

        LegacyEtcdFlag.Apply(renamed, configured.Values);
    }

    private static void Validate(FlagDefinition flag, string variable, string value)
    {
        if (flag.GetValidationError(value) is { } error)
        {
            throw new OptionsException($"invalid value \"{UrlLogin.Hide(value)}\" for {variable}: {error}");
        }
    }

    /// <summary>
    /// Removes what env files leave around a value: "docker run --env-file" keeps quotes, and files that were saved on Windows
    /// end their lines with a carriage return.
    /// </summary>
    public static string Unquote(string value)
    {
        string text = value.TrimEnd('\r');
        return text.Length > 1 && text[0] is '"' or '\'' && text.IndexOf(text[0], 1) == text.Length - 1 ? text[1..^1] : text;
    }
}
