using System.Diagnostics;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>The environment that programs under test get: the caller's, without etcd's own variables.</summary>
public static class ProcessEnvironment
{
    public static void Clean(ProcessStartInfo start, IReadOnlyDictionary<string, string>? additions)
    {
        foreach (string name in start.Environment.Keys.Where(name => name.StartsWith("ETCD", StringComparison.Ordinal)).ToArray())
        {
            start.Environment.Remove(name);
        }

        // etcdctl 3.4 defaults to the v2 API on some systems.
        start.Environment["ETCDCTL_API"] = "3";

        // JIT-compiled programs exit before profile-guided optimization could pay off.
        start.Environment["DOTNET_TieredPGO"] = "0";
        foreach ((string name, string value) in additions ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }
    }
}
