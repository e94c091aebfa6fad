using System.Diagnostics;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Builds the environment of the programs under test, from what <see cref="CallerEnvironment"/> has left.</summary>
public static class ProcessEnvironment
{
    public static void Clean(ProcessStartInfo start, IReadOnlyDictionary<string, string>? additions)
    {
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
