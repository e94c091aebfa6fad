using Quorate.Server.Hosting;

namespace Quorate.Aspire.Hosting;

/// <summary>Makes this assembly a program that takes the flags of etcd, so that the package needs no executables.</summary>
internal static class MemberProgram
{
    /// <summary>The arguments with which <c>dotnet</c> runs it on the runtime and the libraries of this process.</summary>
    public static string[] DotnetArguments()
    {
        // The first file is the application's. Under a test runner, the entry assembly is not.
        const string Suffix = ".deps.json";
        string? dependencies = (AppContext.GetData("APP_CONTEXT_DEPS_FILES") as string)?.Split(';')[0];
        if (!File.Exists(dependencies))
        {
            throw new InvalidOperationException($"etcd cannot start, because the AppHost has no {Suffix} file");
        }

        return ["exec", "--depsfile", dependencies, "--runtimeconfig", $"{dependencies[..^Suffix.Length]}.runtimeconfig.json",
            typeof(MemberProgram).Assembly.Location];
    }

    private static Task<int> Main(string[] arguments) => EtcdProgram.RunAsync(arguments);
}
