using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;

namespace Quorate.CommandLine;

/// <summary>
/// The flags of a command and their values. They are parsed by the rules of Go's tools and may be anywhere among the arguments
/// (spec 07 §1).
/// </summary>
internal sealed class FlagSet
{
    private readonly Dictionary<string, Flag> _flags = [];
    private readonly Dictionary<char, Flag> _shorts = [];
    private readonly Dictionary<string, string> _values = [];
    private readonly HashSet<string> _parsed = [];

    public enum Kind
    {
        Text,
        Boolean,
        Integer,
        Unsigned,
        Duration,
        List,

        /// <summary>A list of endpoints, parsed by <see cref="EndpointList"/>.</summary>
        Endpoints,

        /// <summary>An integer that counts bytes, or a size such as 8MB.</summary>
        Bytes,

        /// <summary>An integer that counts seconds, or a duration such as 5m.</summary>
        Seconds,
    }

    public IEnumerable<Flag> All => _flags.Values;

    public FlagSet Add(string name, Kind kind, string defaultValue, string description, char shortName = '\0') =>
        Add(new Flag(name, kind, defaultValue, description, shortName));

    /// <summary>Adds flags. Each replaces an earlier one with the same name.</summary>
    public FlagSet Add(params IEnumerable<Flag> flags)
    {
        foreach (Flag flag in flags)
        {
            _flags[flag.Name] = flag;
            if (flag.ShortName != '\0')
            {
                _shorts[flag.ShortName] = flag;
            }
        }

        return this;
    }

    /// <summary>Adds a flag and returns its value, which is the default until the arguments are parsed.</summary>
    public T Declare<T>(Flag<T> flag) => Add(flag).Get(flag);

    /// <exception cref="CommandException">The value is invalid.</exception>
    internal T Get<T>(Flag<T> flag) => flag.Read(this);

    internal bool IsSet(Flag flag) => IsSet(flag.Name);

    /// <summary>Whether a flag was among the arguments, and not set from the environment.</summary>
    internal bool IsOnCommandLine(Flag flag) => _parsed.Contains(flag.Name);

    /// <summary>
    /// Returns each of the given flags that is set as "--name=value", to be used as arguments for another command line.
    /// </summary>
    internal IEnumerable<string> ToArguments(params IEnumerable<Flag> flags) =>
        flags.Where(IsSet).Select(flag => $"--{flag.Name}={Text(flag.Name)}");

    /// <summary>Checks the given values against the flags' declarations, before a command starts.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    internal void Validate()
    {
        foreach (Flag flag in All.Where(IsSet))
        {
            flag.Check?.Invoke(this);
        }
    }

    public bool IsSet(string name) => _values.ContainsKey(name);

    public void Set(string name, string value) => _values[name] = value;

    /// <summary>Returns the value of a flag, and unsets it; null if it was not set.</summary>
    internal string? Take(Flag flag) => _values.Remove(flag.Name, out string? value) ? value : null;

    public string Text(string name) => _values.GetValueOrDefault(name, _flags[name].Default);

    public bool Boolean(string name) => GoValues.TryBoolean(Text(name), out bool value) && value;

    public long Integer(string name) => TryInteger(ToPlain(_flags[name], Text(name)), out long value) ? value : 0;

    /// <summary>
    /// Returns the value of a flag as a time to wait. It is limited to 24 days, because some timers of .NET refuse more.
    /// </summary>
    public TimeSpan Duration(string name) => Durations.TryParse(Text(name), out TimeSpan value)
        ? TimeSpan.FromTicks(Math.Min(value.Ticks, 24 * TimeSpan.TicksPerDay)) : default;

    /// <summary>
    /// Returns the values of a comma-separated list, in which double quotes protect commas. Throws <see cref="CommandException"/>
    /// for invalid endpoints.
    /// </summary>
    public IReadOnlyList<string> List(string name) =>
        _flags[name].Kind == Kind.Endpoints ? EndpointList.Parse(Text(name)) : CommaSeparated.Parse(Text(name), out _);

    /// <summary>
    /// Parses the flags and returns the other arguments. Throws <see cref="CommandException"/> with exit code 1 for an unknown
    /// flag or an invalid value.
    /// </summary>
    /// <param name="dashes">The number of returned arguments that were before a double dash; -1 if there was none.</param>
    public IReadOnlyList<string> Parse(IReadOnlyList<string> arguments, out int dashes)
    {
        var positional = new List<string>();
        dashes = -1;
        for (int index = 0; index < arguments.Count; index++)
        {
            string argument = arguments[index];
            if (argument == "--")
            {
                dashes = positional.Count;
                positional.AddRange(arguments.Skip(index + 1));
                break;
            }

            if (argument.StartsWith("--", StringComparison.Ordinal))
            {
                ParseLong(argument, arguments, ref index);
            }
            else if (argument.Length > 1 && argument[0] == '-')
            {
                ParseShort(argument, arguments, ref index);
            }
            else
            {
                positional.Add(argument);
            }
        }

        return positional;
    }

    /// <summary>Whether a value is valid for a flag. Used for values from environment variables.</summary>
    public bool Accepts(string name, string value) => GetValidationError(_flags[name], value) is null;

    private void ParseLong(string argument, IReadOnlyList<string> arguments, ref int index)
    {
        string[] parts = argument[2..].Split('=', 2);
        Flag flag = _flags.GetValueOrDefault(parts[0]) ?? FindSynonym(parts[0])
            ?? throw new CommandException(ExitCodes.Error, $"unknown flag: --{parts[0]}{SuggestFor(parts[0])}");
        string value = parts switch
        {
            [_, var given] => given,
            _ when flag.Kind == Kind.Boolean => "true",
            _ => TakeNext(arguments, ref index, $"--{flag.Name}"),
        };
        SetValue(flag, value, flag.ShortName == '\0' ? $"--{flag.Name}" : $"-{flag.ShortName}, --{flag.Name}");
    }

    /// <summary>etcd's commands have --rev, and some of Quorate's have --revision. Each takes the other spelling too.</summary>
    private Flag? FindSynonym(string name) =>
        name is "rev" or "revision" ? _flags.GetValueOrDefault("rev") ?? _flags.GetValueOrDefault("revision") : null;

    /// <summary>
    /// Returns a further line for the error about an unknown flag, or nothing. Tutorials still have the flags of the etcdctl for
    /// the v2 API, and people copy the TLS flags of the server.
    /// </summary>
    private string SuggestFor(string unknown)
    {
        string meant = unknown switch
        {
            "ca-file" or "trusted-ca-file" => "cacert",
            "cert-file" => "cert",
            "key-file" => "key",
            "endpoint" or "peers" => "endpoints",
            "username" => "user",
            "output" => "write-out",
            _ => "",
        };
        return _flags.ContainsKey(meant) ? $"\nWrite --{meant} instead." : "";
    }

    private void ParseShort(string argument, IReadOnlyList<string> arguments, ref int index)
    {
        for (int place = 1; place < argument.Length; place++)
        {
            Flag flag = _shorts.GetValueOrDefault(argument[place])
                ?? throw new CommandException(ExitCodes.Error, $"unknown shorthand flag: '{argument[place]}' in {argument}");
            string name = $"-{flag.ShortName}, --{flag.Name}";
            if (flag.Kind == Kind.Boolean && (place + 1 >= argument.Length || argument[place + 1] != '='))
            {
                SetValue(flag, "true", name);
                continue;
            }

            string value = argument[(place + 1)..] switch
            {
                "" => TakeNext(arguments, ref index, $"'{flag.ShortName}' in {argument}"),
                ['=', .. var given] => given,
                var given => given,
            };
            SetValue(flag, value, name);
            return;
        }
    }

    private static string TakeNext(IReadOnlyList<string> arguments, ref int index, string shown) => ++index < arguments.Count
        ? arguments[index]
        : throw new CommandException(ExitCodes.Error, $"flag needs an argument: {shown}");

    private void SetValue(Flag flag, string value, string shown)
    {
        if (GetValidationError(flag, value) is { } error)
        {
            throw new CommandException(ExitCodes.Error,
                $"invalid argument {GoText.Quote(UrlLogin.Hide(value))} for \"{shown}\" flag: {UrlLogin.Conceal(value, error)}");
        }

        _parsed.Add(flag.Name);
        _values[flag.Name] = flag.Kind is Kind.List or Kind.Endpoints && _values.TryGetValue(flag.Name, out string? before)
            ? $"{before},{value}"
            : value;
    }

    private static string? GetValidationError(Flag flag, string value) => flag.Kind switch
    {
        Kind.Boolean => GoValues.TryBoolean(value, out _) ? null
            : $"strconv.ParseBool: parsing {GoText.Quote(value)}: invalid syntax",
        Kind.Integer or Kind.Bytes or Kind.Seconds =>
            TryInteger(ToPlain(flag, value), out _) ? null : DescribeInvalidInteger(value),
        Kind.Unsigned => TryInteger(value, out _) && value[0] is not ('-' or '+') ? null
            : $"strconv.ParseUint: parsing {GoText.Quote(value)}: invalid syntax",
        Kind.Duration => Durations.TryParse(value, out _) ? null : DescribeInvalidDuration(value),
        Kind.List => CommaSeparated.Parse(value, out string? error) is null ? null : error,
        _ => null,
    };

    private static string ToPlain(Flag flag, string value) => flag.Kind switch
    {
        Kind.Bytes => IntegerFlagUnit.Bytes.ToPlain(value),
        Kind.Seconds => IntegerFlagUnit.Seconds.ToPlain(value),
        _ => value,
    };

    private static string DescribeInvalidInteger(string value)
    {
        bool isTooLarge = value.TrimStart('+', '-').All(char.IsAsciiDigit) && value.Length > 18;
        return $"strconv.ParseInt: parsing {GoText.Quote(value)}: {(isTooLarge ? "value out of range" : "invalid syntax")}";
    }

    /// <summary>Returns Go's error message for an invalid duration, which must consist of numbers with units.</summary>
    private static string DescribeInvalidDuration(string value)
    {
        string quoted = GoText.Quote(value), rest = value is ['-' or '+', .. var unsigned] ? unsigned : value;
        while (rest.Length > 0 && char.IsAsciiDigit(rest[0]))
        {
            rest = rest.TrimStart([.. "0123456789."]);
            int end = rest.AsSpan().IndexOfAny("0123456789.");
            string unit = end < 0 ? rest : rest[..end];
            if (unit.Length == 0)
            {
                return $"time: missing unit in duration {quoted}";
            }

            if (!Durations.TryParse("1" + unit, out _))
            {
                return $"time: unknown unit {GoText.Quote(unit)} in duration {quoted}";
            }

            rest = rest[unit.Length..];
        }

        return $"time: invalid duration {quoted}";
    }

    private static bool TryInteger(string text, out long value)
    {
        bool isNumber = GoValues.TryInteger(text, out Int128 number);
        value = (long)number;
        return isNumber && value == number;
    }

    /// <summary>The definition of a flag.</summary>
    public sealed record Flag(string Name, Kind Kind, string Default, string Description, char ShortName)
    {
        /// <summary>The values that shells complete.</summary>
        internal IReadOnlyList<string> Suggestions { get; init; } = [];

        internal bool IsRequired { get; init; }

        /// <summary>Throws a <see cref="CommandException"/> if the value has the right syntax, but is not allowed.</summary>
        internal Action<FlagSet>? Check { get; init; }
    }
}
