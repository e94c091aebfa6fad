using System.Reflection;
using Quorate.Protocol;

namespace Quorate.Tools;

/// <summary>The output of the command "version".</summary>
internal static class ToolVersion
{
    /// <summary>
    /// Scripts parse etcd's two lines, so Quorate's release comes last. It is spelled as in "etcd --version", which a search for
    /// "version" in lower case does not match.
    /// </summary>
    public static string Text(string program) =>
        $"{program} version: {EtcdReleases.Of37}\nAPI version: 3.7\nQuorate Version: {Release}\n";

    private static string Release =>
        typeof(ToolVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion;
}
