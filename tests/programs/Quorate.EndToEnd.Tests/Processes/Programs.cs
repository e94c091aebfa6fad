using System.Reflection;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Finds the executables of Quorate, published or built with the tests.</summary>
public static class Programs
{
    public static string Etcd => Ours("etcd");

    public static string Etcdctl => Ours("etcdctl");

    public static string Etcdutl => Ours("etcdutl");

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
        return Path.Combine(Root, folder, name, "bin", configuration, "net11.0",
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
