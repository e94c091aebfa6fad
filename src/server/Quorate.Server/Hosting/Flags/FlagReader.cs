using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>
/// Declares the flags under one heading of the help text. Each method records a definition, and returns the flag with its value.
/// </summary>
/// <param name="values">The configured texts by the names of their flags. They must be valid.</param>
/// <param name="declared">Receives the definitions.</param>
internal sealed class FlagReader(string group, IReadOnlyDictionary<string, string> values, List<FlagDefinition> declared,
    bool isOnlyInQuorate = false)
{
    /// <summary>
    /// Passed as the file key of a flag that a configuration file cannot set. If no key is passed at all, the file uses the
    /// flag's name.
    /// </summary>
    public const string NoKey = "";

    /// <summary>
    /// A reader for the same heading of the help text, which marks the flags that it declares as absent from Go etcd.
    /// </summary>
    public FlagReader OnlyInQuorate => new(group, values, declared, isOnlyInQuorate: true);

    public Flag<string> Text(string name, string defaultValue, string help, string? key = null,
        Func<string, string?>? validate = null) =>
        Read(Define(name, FlagKind.Text, defaultValue, help, key, validate), text => text);

    public Flag<bool> Boolean(string name, string defaultValue, string help, string? key = null) =>
        Read(Define(name, FlagKind.Boolean, defaultValue, help, key), FlagValueParser.ToBoolean);

    /// <param name="zeroMeans">The value that a default of 0 stands for.</param>
    public Flag<long> Integer(string name, string defaultValue, string help, string? zeroMeans = null) =>
        Read(Define(name, FlagKind.Integer, defaultValue, help), FlagValueParser.ToInteger, zeroMeans);

    public Flag<long> Integer(string name, string defaultValue, IntegerFlagUnit unit, string help) =>
        Read(Define(name, FlagKind.Integer, defaultValue, help) with { Unit = unit }, FlagValueParser.ToInteger);

    public Flag<long> Unsigned(string name, string defaultValue, IntegerFlagUnit unit, string help) =>
        Read(Define(name, FlagKind.Unsigned, defaultValue, help) with { Unit = unit }, FlagValueParser.ToInteger);

    public Flag<long> Unsigned(string name, string defaultValue, string help, Func<string, string?>? validate = null) =>
        Read(Define(name, FlagKind.Unsigned, defaultValue, help, validate: validate), FlagValueParser.ToInteger);

    /// <param name="zeroMeans">The value that a default of 0 stands for.</param>
    public Flag<TimeSpan> Duration(string name, string defaultValue, string help, string? key = null, string? zeroMeans = null) =>
        Read(Define(name, FlagKind.Duration, defaultValue, help, key), FlagValueParser.ToDuration, zeroMeans);

    public Flag<IReadOnlyList<EtcdUrl>> Urls(string name, string defaultValue, string help) =>
        Read(Define(name, FlagKind.Urls, defaultValue, help), text => FlagValueParser.ToUrls(text, defaultValue));

    public Flag<IReadOnlyList<string>> Endpoints(string name, string help) =>
        Read(Define(name, FlagKind.Endpoints, "", help), FlagValueParser.ToList);

    public Flag<IReadOnlyList<string>> List(string name, string defaultValue, string help, string? key = null,
        Func<string, string?>? validate = null) =>
        Read(Define(name, FlagKind.List, defaultValue, help, key, validate), FlagValueParser.ToList);

    public Flag<IReadOnlyList<string>> FileOnlyList(string name, string key) =>
        Read(Define(name, FlagKind.List, "", "", key) with { IsFileOnly = true }, FlagValueParser.ToList);

    private FlagDefinition Define(string name, FlagKind kind, string defaultValue, string help, string? key = null,
        Func<string, string?>? validate = null) =>
        new(name, kind, defaultValue, group, help)
        {
            FileKey = key == NoKey ? null : key ?? name,
            Validate = validate,
            IsOnlyInQuorate = isOnlyInQuorate,
        };

    private Flag<T> Read<T>(FlagDefinition definition, Func<string, T> parse, string? zeroMeans = null)
    {
        if (zeroMeans is not null)
        {
            definition = definition with { Help = $"{definition.Help} 0 means {zeroMeans}." };
        }

        declared.Add(definition);
        string? configured = values.GetValueOrDefault(definition.Name);
        T value = parse(definition.ToPlain(configured ?? definition.Default));
        return new Flag<T>(definition, configured, value, fallback: parse(zeroMeans ?? definition.Default));
    }
}
