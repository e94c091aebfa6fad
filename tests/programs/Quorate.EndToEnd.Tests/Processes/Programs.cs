using System.Reflection;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Finds the executables of Quorate (published, or built with the tests) and of Go etcd.</summary>
public static class Programs
{
    public static string Etcd => Ours("etcd");

    public static string Etcdctl => Ours("etcdctl");

    public static string Etcdutl => Ours("etcdutl");

    /// <summary>
    /// Returns the path of a Go etcd executable. The version is "3.4", "3.5" or "next" (the newest patch release of 3.5).
    /// </summary>
    public static string Go(string version, string name)
    {
        string? root = Environment.GetEnvironmentVariable("QUORATE_GO_ETCD");
        Needs.Require(!string.IsNullOrEmpty(root), "QUORATE_GO_ETCD does not name a directory with Go etcd");
        string path = Path.Combine(root!, version, name);
        Needs.Require(File.Exists(path), $"Go etcd is missing: {path}");
        return path;
    }

    /// <summary>Returns the path of a program of Quorate.</summary>
    public static string Ours(string name)
    {
        string? published = Environment.GetEnvironmentVariable("QUORATE_BIN");
        if (!string.IsNullOrEmpty(published))
        {
            return Path.GetFullPath(Path.Combine(published, name));
        }

        return Built("src/programs", name);
    }

    /// <summary>Returns the path of a sample program that was built together with the tests.</summary>
    public static string Sample(string name) => Built("samples", name);

    /// <summary>
    /// Returns the path of a program in the output of the regular build, as opposed to a published native executable.
    /// </summary>
    public static string Built(string folder, string name)
    {
        string configuration = typeof(Programs).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(attribute => attribute.Key == "Configuration").Value!;
        return Path.Combine(Root, folder, name, "bin", configuration, "net10.0",
            OperatingSystem.IsWindows() ? $"{name}.exe" : name);
    }

    /// <summary>The folder of the repository.</summary>
    public static string Root
    {
        get
        {
            for (DirectoryInfo? folder = new(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
            {
                if (File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
                {
                    return folder.FullName;
                }
            }

            throw new InvalidOperationException("The tests do not run inside the repository.");
        }
    }
}
