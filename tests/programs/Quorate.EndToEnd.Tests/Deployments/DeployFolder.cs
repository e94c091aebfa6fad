using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Reads the files in the repository's "deploy" folder, so that tests use the same files as operators.</summary>
internal static class DeployFolder
{
    public static string PathOf(string name) => Path.Combine(Programs.Root, "deploy", name);

    /// <summary>
    /// The environment variables of the container image. PATH is left out, because the test containers run the host's
    /// executables.
    /// </summary>
    public static Dictionary<string, string> ImageVariables() =>
        JsonNode.Parse(File.ReadAllText(PathOf("image/config.json")))!["Env"]!.AsArray()
            .Select(variable => $"{variable}".Split('=', 2)).Where(pair => pair[0] != "PATH")
            .ToDictionary(pair => pair[0], pair => pair[1]);

    /// <summary>
    /// Finds the line of the pages that runs the given etcdctl command through a tool such as kubectl. Returns "etcdctl"
    /// and its arguments.
    /// </summary>
    public static string[] Etcdctl(string tool, string command) => FindCommand(tool, "etcdctl", command);

    public static string[] Etcdutl(string command) => FindCommand("kubectl", "etcdutl", command);

    private static string[] FindCommand(string tool, string program, string command) =>
    [
        .. ReadPages().Split('\n').First(line => line.StartsWith(tool, StringComparison.Ordinal)
            && line.Contains($"{program} {command}", StringComparison.Ordinal)).Split(' ').SkipWhile(word => word != program),
    ];

    private static string ReadPages() => File.ReadAllText(PathOf("README.md")) + File.ReadAllText(PathOf("kubernetes.md"));
}
