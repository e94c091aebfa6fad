namespace Quorate.Server.Hosting.Configuration;

/// <summary>A value in a YAML file: a scalar, a sequence or a mapping.</summary>
internal closed record YamlValue
{
    /// <summary>The number of the line where the value begins, starting at 1.</summary>
    public int Line { get; init; }

    /// <param name="IsPlain">Whether the value has no quotes, so that it may also be a number, a boolean or null.</param>
    public sealed record Scalar(string Text, bool IsPlain) : YamlValue
    {
        public bool IsNull => IsPlain && Text is "" or "~" or "null" or "Null" or "NULL";

        /// <summary>The boolean value by the rules of YAML 1.1, which Go's programs use; null for other values.</summary>
        public bool? Truth => !IsPlain ? null : Text.ToLowerInvariant() switch
        {
            "true" or "yes" or "on" or "y" => true,
            "false" or "no" or "off" or "n" => false,
            _ => null,
        };
    }

    public sealed record Sequence(IReadOnlyList<YamlValue> Items) : YamlValue;

    /// <param name="Entries">The entries in their original order, each with the line of its key.</param>
    public sealed record Mapping(IReadOnlyList<(string Key, YamlValue Value, int Line)> Entries) : YamlValue;
}
