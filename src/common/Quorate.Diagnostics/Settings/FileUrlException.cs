namespace Quorate.Server.Hosting;

/// <summary>
/// A malformed URL in a configuration file. It is the only error that is reported without a log line (spec 06 §3.2).
/// </summary>
public sealed class FileUrlException(string key, string fault) : Exception($"unexpected error setting up {key}: {fault}");
