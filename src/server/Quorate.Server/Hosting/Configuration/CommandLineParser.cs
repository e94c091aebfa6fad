using Quorate.Diagnostics.Settings;
using Quorate.Server.Hosting.Flags;
using static Quorate.Protocol.Transport.UrlLogin;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>
/// Parses the server's command line by the rules of Go's flag package (spec 06 §1): one hyphen means the same as two, and the
/// first argument that is not a flag or its value ends the flags. etcdctl and the proxies follow different rules (FlagSet in
/// Quorate.CommandLine).
/// </summary>
internal sealed class CommandLineParser
{
    /// <summary>Removed flags that may still be given, as booleans. They have no effect (spec 06 §6.3).</summary>
    private static readonly HashSet<string> s_ignored =
    [
        "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
        "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v", "vv",
        "test.coverprofile", "test.outputdir",
    ];

    private readonly Queue<string> _arguments;
    private readonly ConfiguredValues _result = new();
    private readonly List<(LegacyEtcdFlag Flag, string Value)> _renamed = [];

    private CommandLineParser(IReadOnlyList<string> arguments) => _arguments = new Queue<string>(arguments);

    /// <exception cref="FlagException">The command line is malformed.</exception>
    /// <exception cref="HelpException">It asks for help.</exception>
    /// <exception cref="OptionsException">
    /// It has an argument that is not a flag, or sets a flag under both its old and its new name.
    /// </exception>
    public static ConfiguredValues Parse(IReadOnlyList<string> arguments) => new CommandLineParser(arguments).ParseAll();

    private static FlagException Undefined(string name) => new($"flag provided but not defined: -{Hide(name)}");

    /// <param name="before">The last flag, as it was written; null if there is none.</param>
    private static OptionsException NotAFlag(string argument, string? before) => new($"\"{Hide(argument)}\" is not a valid flag")
    {
        Remedy = argument.Trim() switch
        {
            "" or "\\" => "remove that argument. A backslash continues a command only at the very end of a line, with no "
                + "space after it",
            _ when ServerFlags.ByName.GetValueOrDefault(before?.TrimStart('-') ?? "") is { Kind: FlagKind.Boolean }
                && bool.TryParse(argument, out bool value) => $"write {before}={(value ? "true" : "false")}, without a space",
            _ => "write each flag as --name=value, with no space around the equals sign or after a comma",
        },
    };

    private ConfiguredValues ParseAll()
    {
        string? last = null;
        while (_arguments.TryPeek(out string? argument) && argument is ['-', _, ..])
        {
            last = _arguments.Dequeue();
            if (argument == "--")
            {
                break;
            }

            string text = argument[1] == '-' ? argument[2..] : argument[1..];
            if (text[0] is '-' or '=')
            {
                throw new FlagException($"bad flag syntax: {Hide(argument)}");
            }

            string[] parts = text.Split('=', 2);
            ParseFlag(parts[0], parts.ElementAtOrDefault(1));
        }

        LegacyEtcdFlag.Apply(_renamed, _result.Values);
        if (_arguments.TryPeek(out string? extra))
        {
            throw NotAFlag(extra, last);
        }

        return _result;
    }

    /// <param name="value">The text after the equals sign; null if there is none.</param>
    private void ParseFlag(string name, string? value)
    {
        if (s_ignored.Contains(name))
        {
            return;
        }

        if (name is "h" or "help")
        {
            throw new HelpException();
        }

        LegacyEtcdFlag? old = LegacyEtcdFlag.Find(name);
        if (old is { Flag: null })
        {
            SkipRemovedFlag(old, value);
            return;
        }

        if ((old?.Flag ?? ServerFlags.ByName.GetValueOrDefault(name)) is not { IsFileOnly: false } flag)
        {
            throw Undefined(name);
        }

        value = ReadValue(flag, name, value);
        if (old is not null)
        {
            _result.Warn(old.Warning(value));
            _renamed.Add((old, value));
        }
        else if (name == ServerFlags.Defaults.Features.Gates.Name && _result.Values.TryGetValue(name, out string? before))
        {
            _result.Values[name] = $"{before},{value}";
        }
        else
        {
            _result.Values[name] = value;
        }
    }

    private void SkipRemovedFlag(LegacyEtcdFlag old, string? value)
    {
        value ??= old.TakesValue && _arguments.TryPeek(out string? next) && !next.StartsWith('-') ? _arguments.Dequeue() : "";
        if (!old.Accepts(value))
        {
            throw new FlagException(old.Refusal);
        }

        _result.Warn(old.Warning(value));
    }

    /// <summary>Returns the checked value of a flag. Unless it is a boolean, the value may be the next argument.</summary>
    /// <param name="name">The name on the command line, which may be an old one.</param>
    private string ReadValue(FlagDefinition flag, string name, string? value)
    {
        if (flag.Kind == FlagKind.Boolean)
        {
            value ??= "true";
            return flag.GetValidationError(value) is { } reason
                ? throw new FlagException($"invalid boolean value \"{Hide(value)}\" for -{name}: {reason}")
                : value;
        }

        if (value is null && !_arguments.TryDequeue(out value))
        {
            throw new FlagException($"flag needs an argument: -{name}");
        }

        if (flag.GetValidationError(value) is { } error)
        {
            throw new FlagException($"invalid value \"{Hide(value)}\" for flag -{name}: {error}")
            {
                Remedy = flag.Kind != FlagKind.Urls ? null
                    : "Write each URL as http://HOST:PORT or https://HOST:PORT, with nothing after the port, and commas between "
                        + "them. The usual ports are 2379 for clients and 2380 for peers.",
            };
        }

        return value;
    }
}
