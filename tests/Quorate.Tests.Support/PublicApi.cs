using PublicApiGenerator;

namespace Quorate.Tests.Support;

/// <summary>Lists the public types and members of a package as text.</summary>
internal static class PublicApi
{
    /// <summary>
    /// Compares the public API with the file PublicApi.txt in the folder of the project. To accept a change, run the test with
    /// QUORATE_ACCEPT_API=1, which updates the file.
    /// </summary>
    public static void IsUnchanged(string project, Type type, string group = "client")
    {
        string present = Of(type);
        string file = Path.Combine(Repository(), "src", group, project, "PublicApi.txt");
        if (Environment.GetEnvironmentVariable("QUORATE_ACCEPT_API") == "1")
        {
            File.WriteAllText(file, present);
        }

        Assert.Equal(File.ReadAllText(file), present);
        Assert.DoesNotContain("Quorate.Protocol", present);
    }

    private static string Of(Type type) => type.Assembly.GeneratePublicApi(new ApiGeneratorOptions
    {
        IncludeAssemblyAttributes = false,
        DenyNamespacePrefixes = [],

        // This attribute contains the name of a compiler-generated class. That name changes when methods are added.
        ExcludeAttributes = ["System.Runtime.CompilerServices.AsyncIteratorStateMachineAttribute"],
    }).ReplaceLineEndings("\n") + "\n";

    public static string Repository()
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder!.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent;
        }

        return folder.FullName;
    }
}
