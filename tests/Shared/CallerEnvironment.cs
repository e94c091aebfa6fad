using System.Runtime.CompilerServices;

namespace Quorate.Tests.Systems;

/// <summary>Hides the caller's settings from the tests, and from the programs that they start.</summary>
internal static class CallerEnvironment
{
    private static readonly string[] s_prefixes =
    [
        "ETCD", "AWS_", "OTEL_", "NOTIFY_SOCKET", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "GRPC_PROXY",
        "CACHE_DIRECTORY",
    ];

    /// <summary>Runs before any test, because .NET reads the proxy variables only once.</summary>
    [ModuleInitializer]
    internal static void Clear()
    {
        foreach (string name in Environment.GetEnvironmentVariables().Keys)
        {
            if (s_prefixes.Any(prefix => name.StartsWith(prefix, StringComparison.OrdinalIgnoreCase)))
            {
                Environment.SetEnvironmentVariable(name, null);
            }
        }

        // Programs keep the members that they remember here, and must not find those of an earlier run.
        DirectoryInfo cache = Directory.CreateTempSubdirectory("quorate-cache-");
        Environment.SetEnvironmentVariable("XDG_CACHE_HOME", cache.FullName);
        AppDomain.CurrentDomain.ProcessExit += (_, _) => cache.Delete(recursive: true);

        // Without the variables, Windows and macOS would use the proxy of the system's settings.
        HttpClient.DefaultProxy = new System.Net.WebProxy();
    }
}
