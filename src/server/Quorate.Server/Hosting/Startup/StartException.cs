namespace Quorate.Server.Hosting;

/// <summary>
/// An error that prevents the server from starting. The program etcd logs its message and fields as a fatal line, and exits with
/// code 1 (spec 06 §7.1, shape D).
/// </summary>
public sealed class StartException(string message, params (string Key, object? Value)[] fields) : Exception(message)
{
    public IReadOnlyList<(string Key, object? Value)> Fields => fields;
}
