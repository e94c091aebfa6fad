using Quorate.CommandLine;

namespace Quorate.Proxy.Commands;

/// <summary>
/// Each method defines a flag and returns its value, so that a flag's name, default and help text are in one place. Before the
/// arguments are parsed, the value is the default.
/// </summary>
internal sealed class FlagReader(FlagSet flags)
{
    /// <summary>
    /// Collects the definitions of a command's flags, by running the constructor of its options once and discarding the result.
    /// </summary>
    public static FlagSet Define(Func<FlagReader, object> createOptions)
    {
        var flags = new FlagSet();
        createOptions(new FlagReader(flags));
        return flags;
    }

    public string Text(string name, string initial, string help) => flags.Add(name, FlagSet.Kind.Text, initial, help).Text(name);

    public bool Boolean(string name, string help) => flags.Add(name, FlagSet.Kind.Boolean, "false", help).Boolean(name);

    public long Integer(string name, string initial, string help) =>
        flags.Add(name, FlagSet.Kind.Integer, initial, help).Integer(name);

    public long Bytes(string name, string initial, string help) =>
        flags.Add(name, FlagSet.Kind.Bytes, initial, help).Integer(name);

    public long Seconds(string name, string initial, string help) =>
        flags.Add(name, FlagSet.Kind.Seconds, initial, help).Integer(name);

    public TimeSpan Duration(string name, string initial, string help) =>
        flags.Add(name, FlagSet.Kind.Duration, initial, help).Duration(name);

    public IReadOnlyList<string> List(string name, string initial, string help) =>
        flags.Add(name, FlagSet.Kind.List, initial, help).List(name);

    /// <summary>
    /// Defines a flag with a list of endpoints. They are validated only when the value is read, because DNS discovery can replace
    /// them.
    /// </summary>
    public Lazy<IReadOnlyList<string>> Endpoints(string name, string initial, string help)
    {
        flags.Add(name, FlagSet.Kind.Endpoints, initial, help);
        return new Lazy<IReadOnlyList<string>>(() => flags.List(name));
    }
}
