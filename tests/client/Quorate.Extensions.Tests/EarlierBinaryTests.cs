using System.Reflection;
using System.Runtime.Loader;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Quorate.Extensions.Tests;

/// <summary>Programs compiled against the first release of the NuGet packages must run with the current assemblies.</summary>
public sealed class EarlierBinaryTests
{
    /// <summary>EtcdException as the first release declared it.</summary>
    private const string Released = """
        namespace Quorate;

        public class EtcdException : System.Exception
        {
            public EtcdException(Grpc.Core.StatusCode code, string message) : base(message) => Code = code;

            public Grpc.Core.StatusCode Code { get; }
        }
        """;

    private const string Program = """
        using System;
        using System.Threading.Tasks;
        using Quorate;

        public static class Program
        {
            public static async Task<string> RunAsync(Func<Task> call)
            {
                try
                {
                    await call();
                    return "no error";
                }
                catch (EtcdException error)
                {
                    return $"{error.Code}: {error.Message}";
                }
            }
        }
        """;

    [Fact]
    public async Task A_program_compiled_against_the_first_Quorate_release_still_catches_EtcdException()
    {
        string[] platform = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        MetadataReference[] references = [.. platform
            .Where(path => !Path.GetFileName(path).StartsWith("Quorate.", StringComparison.Ordinal))
            .Select(path => MetadataReference.CreateFromFile(path))];
        byte[] released = Compile("Quorate.Protocol", Released, references);
        byte[] program = Compile("EarlierProgram", Program, [.. references, MetadataReference.CreateFromImage(released)]);
        MethodInfo run = AssemblyLoadContext.Default.LoadFromStream(new MemoryStream(program)).GetType("Program")!
            .GetMethod("RunAsync")!;
        Task<string> RunAsync(Func<Task> call) => (Task<string>)run.Invoke(null, [call])!;
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        Assert.Equal("NotFound: etcdserver: requested lease not found",
            await RunAsync(() => etcd.Client.PutAsync("k", "v", lease: 5)));
        await etcd.Client.CompactAsync(await etcd.Client.PutAsync("k", "v"));
        Assert.Equal("OutOfRange: etcdserver: mvcc: required revision has been compacted",
            await RunAsync(() => etcd.Client.RangeAsync("k", new RangeOptions { Revision = 1 })));
    }

    private static byte[] Compile(string name, string source, MetadataReference[] references)
    {
        CSharpCompilation compilation = CSharpCompilation.Create(name, [CSharpSyntaxTree.ParseText(source)], references,
            new CSharpCompilationOptions(OutputKind.DynamicallyLinkedLibrary));
        using var image = new MemoryStream();
        Assert.Empty(compilation.Emit(image).Diagnostics.Where(each => each.Severity == DiagnosticSeverity.Error));
        return image.ToArray();
    }
}
