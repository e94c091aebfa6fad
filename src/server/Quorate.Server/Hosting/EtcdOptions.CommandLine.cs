namespace Quorate.Server.Hosting;

/// <summary>Reads flags and environment variables by the rules of Go's programs.</summary>
public sealed partial class EtcdOptions
{
    /// <summary>
    /// Reads a command line. Throws a <see cref="FlagException"/> if it is malformed, a <see cref="HelpException"/> if it asks
    /// for help, and an <see cref="OptionsException"/> for superfluous arguments and invalid variables.
    /// </summary>
    public static EtcdOptions FromCommandLine(IReadOnlyList<string> arguments, IReadOnlyDictionary<string, string> environment)
    {
        var notes = new List<(string, string, (string, object?)[])>();
        Dictionary<string, string> values = ParseFlags(arguments, notes);
        if (values.TryGetValue("version", out string? version) && FlagDefinition.TryBoolean(version, out bool isAsked) && isAsked)
        {
            // The version is printed even if environment variables are invalid.
            return new EtcdOptions(values);
        }

        bool isV2Flag = values.ContainsKey("v2-deprecation");
        string? file = values.TryGetValue("config-file", out string? named) && named.Length > 0
            ? named
            : environment.GetValueOrDefault("ETCD_CONFIG_FILE") is { Length: > 0 } variable ? variable : null;
        if (file is not null)
        {
            EtcdOptions fromFile = ConfigFile.Read(file);
            notes.Add(("info", "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided",
                [("path", file)]));
            notes.AddRange(fromFile.Notes);
            return new EtcdOptions(fromFile._values) { Notes = notes, IsFromFile = true, Places = fromFile.Places }
                .CheckV2Stage(isFlag: false);
        }

        ReadEnvironment(environment, values, notes);
        return new EtcdOptions(values) { Notes = notes }.CheckV2Stage(isV2Flag);
    }

    /// <summary>Refuses the default stage of etcd 3.5 in later versions. The version is known only at the end.</summary>
    private EtcdOptions CheckV2Stage(bool isFlag)
    {
        const string Invalid = "invalid value \"not-yet\"";
        return Text("v2-deprecation") != "not-yet" || CompatVersion.Minor <= 5 ? this
            : isFlag ? throw new FlagException($"{Invalid} for flag -v2-deprecation: {Invalid}")
            : throw new OptionsException(IsFromFile ? Locate(Invalid, "v2-deprecation")
                : $"{Invalid} for ETCD_V2_DEPRECATION: {Invalid}");
    }

    private static Dictionary<string, string> ParseFlags(IReadOnlyList<string> arguments,
        List<(string, string, (string, object?)[])> notes)
    {
        var values = new Dictionary<string, string>();
        var renamed = new List<(OldFlags Flag, string Value)>();
        int index = 0;
        for (; index < arguments.Count; index++)
        {
            string argument = arguments[index];
            if (argument == "--")
            {
                index++;
                break;
            }

            if (argument.Length < 2 || argument[0] != '-')
            {
                break;
            }

            string text = argument[1] == '-' ? argument[2..] : argument[1..];
            if (text.Length == 0 || text[0] is '-' or '=')
            {
                throw new FlagException($"bad flag syntax: {argument}");
            }

            string name = text.Split('=', 2)[0];
            string? value = text.Length > name.Length ? text[(name.Length + 1)..] : null;
            if (ServerFlags.Ignored.Contains(name))
            {
                continue;
            }

            if (name is "h" or "help")
            {
                throw new HelpException();
            }

            OldFlags? old = OldFlags.Find(name);
            if (old is { Flag: null })
            {
                value ??= old.TakesValue && index + 1 < arguments.Count && !arguments[index + 1].StartsWith('-')
                    ? arguments[++index] : "";
                if (!old.Accepts(value))
                {
                    throw new FlagException($"flag provided but not defined: -{name}");
                }

                notes.Add(("warn", old.Warning(value), []));
                continue;
            }

            if ((old?.Flag ?? ServerFlags.ByName.GetValueOrDefault(name)) is not { } flag || ServerFlags.OfFile.Contains(flag))
            {
                throw new FlagException($"flag provided but not defined: -{name}");
            }

            if (flag.Kind == FlagKind.Boolean)
            {
                value ??= "true";
                if (flag.Fault(value) is { } wrong)
                {
                    throw new FlagException($"invalid boolean value \"{value}\" for -{name}: {wrong}");
                }
            }
            else
            {
                value ??= ++index < arguments.Count
                    ? arguments[index] : throw new FlagException($"flag needs an argument: -{name}");
                if (flag.Fault(value) is { } wrong)
                {
                    throw new FlagException($"invalid value \"{value}\" for flag -{name}: {wrong}");
                }
            }

            if (old is not null)
            {
                notes.Add(("warn", old.Warning(value), []));
                renamed.Add((old, value));
                continue;
            }

            values[name] = name == "feature-gates" && values.TryGetValue(name, out string? before) ? $"{before},{value}" : value;
        }

        OldFlags.Apply(renamed, values);
        return index < arguments.Count ? throw new OptionsException($"\"{arguments[index]}\" is not a valid flag") : values;
    }

    /// <summary>
    /// Removes what env files leave around a value: "docker run --env-file" keeps quotes, and files that were saved on Windows
    /// end their lines with a carriage return.
    /// </summary>
    private static string Plain(string value)
    {
        string text = value.TrimEnd('\r');
        return text.Length > 1 && text[0] is '"' or '\'' && text.IndexOf(text[0], 1) == text.Length - 1 ? text[1..^1] : text;
    }

    private static void ReadEnvironment(IReadOnlyDictionary<string, string> environment, Dictionary<string, string> values,
        List<(string, string, (string, object?)[])> notes)
    {
        Dictionary<string, FlagDefinition> byVariable = ServerFlags.All.ToDictionary(flag => flag.Variable);
        var renamed = new List<(OldFlags Flag, string Value)>();
        foreach ((string variable, string given) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            string value = Plain(given);
            if (!variable.StartsWith("ETCD_", StringComparison.Ordinal)
                || variable is "ETCD_CONFIG_FILE" or "ETCD_UNSUPPORTED_ARCH" or "ETCD_VERIFY")
            {
                continue;
            }

            if (variable == "ETCD_VERSION")
            {
                notes.Add(("warn", "cannot set special environment variable", [("key", variable), ("value", value)]));
                continue;
            }

            OldFlags? old = OldFlags.FindVariable(variable);
            if (old is not null && old.Accepts(value))
            {
                notes.Add(("warn", old.Warning(value), [("environment-variable", variable)]));
                if (old.Flag is null || value.Length == 0)
                {
                    continue;
                }

                renamed.Add((old, old.Flag.Fault(value) is { } wrong
                    ? throw new OptionsException($"invalid value \"{value}\" for {variable}: {wrong}") : value));
                continue;
            }

            if (!byVariable.TryGetValue(variable, out FlagDefinition? flag))
            {
                notes.Add(("warn", "unrecognized environment variable",
                    [("environment-variable", $"{variable}={Secrets.Hide(variable, value)}")]));
                continue;
            }

            if (values.ContainsKey(flag.Name))
            {
                throw new ShadowedVariableException(variable);
            }

            if (value.Length == 0)
            {
                continue;
            }

            if (flag.Fault(value) is { } fault)
            {
                throw new OptionsException($"invalid value \"{value}\" for {variable}: {fault}");
            }

            values[flag.Name] = value;
            notes.Add(("info", "recognized and used environment variable",
                [("variable-name", variable), ("variable-value", Secrets.Hide(variable, value))]));
        }

        OldFlags.Apply(renamed, values);
    }
}
