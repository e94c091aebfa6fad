namespace Quorate.Diagnostics.Settings;

/// <summary>
/// A malformed URL in a configuration file. As in etcd, the server prints it to standard error as plain text and not as a log
/// line, and exits with code 1 (spec 06 §3.2).
/// </summary>
internal sealed class FileUrlException(string key, string fault) : Exception($"unexpected error setting up {key}: {fault}");
