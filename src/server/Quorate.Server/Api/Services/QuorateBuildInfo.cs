using System.Reflection;

namespace Quorate.Server.Api.Services;

/// <summary>Identifies a build of Quorate, as opposed to the version of etcd that it is compatible with.</summary>
/// <param name="Version">The version of the packages, for example 1.2.0 or 1.2.0-rc.1.</param>
/// <param name="Commit">The abbreviated hash of the commit; null if the build does not know it.</param>
internal sealed record QuorateBuildInfo(string Version, string? Commit)
{
    private const int CommitLength = 8;

    /// <summary>
    /// The running build. The program etcd sets this at its start, because only its assembly contains the commit hash. If a
    /// library contained it, every commit would recompile everything that depends on that library.
    /// </summary>
    public static QuorateBuildInfo Current { get; set; } = Of(typeof(QuorateBuildInfo).Assembly);

    public string CommitOrUnknown => Commit ?? "unknown";

    public static QuorateBuildInfo Of(Assembly assembly)
    {
        string[] parts = assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion.Split('+', 2);
        return new(parts[0], parts is [_, string commit] ? commit[..Math.Min(commit.Length, CommitLength)] : null);
    }
}
