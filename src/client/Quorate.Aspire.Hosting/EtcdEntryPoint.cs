using Quorate.Server.Hosting;

namespace Quorate.Aspire.Hosting;

/// <summary>Makes this assembly a program that takes the flags of etcd, so that the package needs no executables.</summary>
internal static class EtcdEntryPoint
{
    /// <summary>
    /// Returns the arguments with which <c>dotnet</c> runs this assembly, using the runtime and the libraries of the current
    /// process.
    /// </summary>
    public static string[] DotnetArguments()
    {
        // The first file in this list is the .deps.json of the AppHost. It cannot be derived from the entry assembly, which under
        // a test runner belongs to the runner.
        const string Suffix = ".deps.json";
        string? dependencies = (AppContext.GetData("APP_CONTEXT_DEPS_FILES") as string)?.Split(';')[0];
        if (!File.Exists(dependencies))
        {
            throw new InvalidOperationException($"etcd cannot start, because the AppHost has no {Suffix} file");
        }

        return ["exec", "--depsfile", dependencies, "--runtimeconfig", $"{dependencies[..^Suffix.Length]}.runtimeconfig.json",
            typeof(EtcdEntryPoint).Assembly.Location];
    }

    private static Task<int> Main(string[] arguments) => EtcdProgram.RunAsync(arguments);
}
