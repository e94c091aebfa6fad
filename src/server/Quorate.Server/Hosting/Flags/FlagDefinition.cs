using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>What the parsers and the help text need to know about a flag.</summary>
/// <param name="Group">The heading in the help text.</param>
/// <param name="Help">The description in the help text.</param>
internal sealed record FlagDefinition(string Name, FlagKind Kind, string Default, string Group, string Help)
{
    /// <summary>The key in a configuration file, with dots between sections; null if a file cannot set the flag.</summary>
    public string? FileKey { get; init; }

    /// <summary>Whether the setting exists only in a configuration file, and not on the command line (spec 06 §3.3).</summary>
    public bool IsFileOnly { get; init; }

    /// <summary>
    /// Whether Go etcd lacks the flag. If such a flag is set both on the command line and by its environment variable, the
    /// command line wins. For etcd's own flags, that is an error.
    /// </summary>
    public bool IsOnlyInQuorate { get; init; }

    /// <summary>
    /// The unit of an integer flag that is a size or a time, such as bytes or milliseconds; null for other flags.
    /// </summary>
    public IntegerFlagUnit? Unit { get; init; }

    /// <summary>
    /// A function that returns why a value is invalid, or null if it is valid. If it is set, it replaces the usual check for the
    /// flag's <see cref="Kind"/>.
    /// </summary>
    public Func<string, string?>? Validate { get; init; }

    /// <summary>The name of the environment variable with the same effect.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Returns why a value is invalid; null if it is valid. The text quotes no URL's login.</summary>
    public string? GetValidationError(string value) =>
        UrlLogin.Conceal(value, Validate is null ? FlagValueParser.GetValidationError(Kind, ToPlain(value)) : Validate(value));

    /// <inheritdoc cref="IntegerFlagUnit.ToPlain"/>
    public string ToPlain(string value) => Unit?.ToPlain(value) ?? value;
}
