namespace Quorate.Server.Hosting;

/// <summary>An error that ends the start with a specific fatal log line and exit code 1 (spec 06 §7.1, shape D).</summary>
public sealed class StartException(string message, params (string Key, object? Value)[] fields) : Exception(message)
{
    public IReadOnlyList<(string Key, object? Value)> Fields => fields;
}
