using Quorate.Protocol.GoSyntax;

namespace Quorate.Server.Hosting.Flags;

/// <summary>What the parsers and the help text need to know about a flag.</summary>
/// <param name="Group">The heading in the help text.</param>
/// <param name="Help">The description in the help text.</param>
internal sealed record FlagDefinition(string Name, FlagKind Kind, string Default, string Group, string Help)
{
    /// <summary>The key in a configuration file, with dots between sections; null if a file cannot set the flag.</summary>
    public string? FileKey { get; init; }

    /// <summary>Whether only a configuration file can set it (spec 06 §3.3).</summary>
    public bool IsFileOnly { get; init; }

    /// <summary>Whether Go etcd lacks the flag. On the command line, such a flag overrides its environment variable.</summary>
    public bool IsOnlyInQuorate { get; init; }

    /// <summary>What an integer flag counts, if that is a size or a time.</summary>
    public IntegerFlagUnit? Unit { get; init; }

    /// <summary>Replaces the check of <see cref="Kind"/>. Returns why a value is invalid; null if it is valid.</summary>
    public Func<string, string?>? Validate { get; init; }

    /// <summary>The name of the environment variable with the same effect.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Returns why a value is invalid; null if it is valid.</summary>
    public string? GetValidationError(string value) =>
        Validate is null ? FlagValueParser.GetValidationError(Kind, ToPlain(value)) : Validate(value);

    /// <inheritdoc cref="IntegerFlagUnit.ToPlain"/>
    public string ToPlain(string value) => Unit?.ToPlain(value) ?? value;
}
