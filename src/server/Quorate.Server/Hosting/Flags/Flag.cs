using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>A flag with the text that was configured for it.</summary>
/// <param name="configured">The text; null if the flag was not set.</param>
internal abstract class Flag(FlagDefinition definition, string? configured)
{
    public FlagDefinition Definition => definition;

    /// <summary>The name without leading hyphens.</summary>
    public string Name => definition.Name;

    public bool IsSet => configured is not null;

    /// <summary>The configured text, or else the default.</summary>
    public string Text => configured ?? definition.Default;

    /// <summary>The name and the value, for a log line.</summary>
    public abstract (string Key, object? Value) LogField { get; }
}

/// <summary>A flag with its parsed value.</summary>
internal sealed class Flag<T>(FlagDefinition definition, string? configured, T value, T fallback) : Flag(definition, configured)
{
    /// <summary>The configured value, or else the default.</summary>
    public T Value => value;

    /// <summary>
    /// The value that the flag has in effect when it is not set. If its default of 0 stands for another value, such as 10m, this
    /// is that value.
    /// </summary>
    public T Fallback => fallback;

    public override (string Key, object? Value) LogField =>
        (Name, value is IReadOnlyList<EtcdUrl> urls ? urls.Select(url => url.Text) : value);
}
