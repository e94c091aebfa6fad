using System.Diagnostics;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Builds the environment of the programs under test: the test process's variables, except those that configure etcd.
/// </summary>
public static class ProcessEnvironment
{
    public static void Clean(ProcessStartInfo start, IReadOnlyDictionary<string, string>? additions)
    {
        foreach (string name in start.Environment.Keys.Where(name => name.StartsWith("ETCD", StringComparison.Ordinal)).ToArray())
        {
            start.Environment.Remove(name);
        }

        // Disable dynamic PGO, because these short-lived programs exit before it could pay off.
        start.Environment["DOTNET_TieredPGO"] = "0";

        // Reading the system's CAs would take most of the time of a start with TLS.
        start.Environment["SSL_CERT_FILE"] = start.Environment["SSL_CERT_DIR"] = "/dev/null";
        foreach ((string name, string value) in additions ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }
    }
}
