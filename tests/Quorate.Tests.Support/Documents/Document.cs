using System.Reflection;
using System.Runtime.Loader;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.Extensions.Hosting;
using Quorate.Client;

namespace Quorate.Tests.Support.Documents;

/// <summary>
/// Compiles and runs the C# code blocks of a Markdown page. Each block either runs as a separate program or only declares types.
/// </summary>
internal static partial class Document
{
    private const string Usings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Threading;
        global using System.Threading.Tasks;
        global using Microsoft.Extensions.Configuration;
        global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting;
        global using Microsoft.Extensions.Logging;
        global using Quorate;
        global using Quorate.Client;
        global using Quorate.Testing;
        global using Xunit;
        global using static Quorate.Tests.Support.Documents.Page;
        """;

    private static readonly Lazy<MetadataReference[]> s_references = new(() =>
        [.. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path))]);

    /// <param name="page">The path of the Markdown file in the repository.</param>
    public static string[] BlocksOf(string page)
    {
        string text = File.ReadAllText(Path.Combine(PublicApi.Repository(), page));
        string[] blocks = [.. Block().Matches(text).Select(match => PeerHost().Replace(match.Groups[1].Value, "127.0.0.1:1"))];
        Assert.NotEmpty(blocks);
        return blocks;
    }

    /// <param name="etcd">The client of a new cluster.</param>
    /// <param name="configure">Configures the .NET host builder that the block uses; null if it needs no configuration.</param>
    public static Task RunAsync(string block, EtcdClient etcd, Action<HostApplicationBuilder>? configure = null) =>
        Page.RunAsync(etcd, endpoint => RunBlockAsync(Endpoint().Replace(block, endpoint["http://".Length..])), configure);

    private static async Task RunBlockAsync(string code)
    {
        var parsing = new CSharpParseOptions(LanguageVersion.Latest);
        SyntaxTree tree = CSharpSyntaxTree.ParseText(code, parsing);
        bool isProgram = tree.GetCompilationUnitRoot().Members.OfType<GlobalStatementSyntax>().Any();
        var options = new CSharpCompilationOptions(isProgram ? OutputKind.ConsoleApplication
            : OutputKind.DynamicallyLinkedLibrary,
            nullableContextOptions: NullableContextOptions.Enable);
        CSharpCompilation compilation = CSharpCompilation.Create($"Document{Guid.NewGuid():n}",
            [tree, CSharpSyntaxTree.ParseText(Usings, parsing)], s_references.Value, options);
        using var image = new MemoryStream();
        Microsoft.CodeAnalysis.Emit.EmitResult result = compilation.Emit(image);
        IEnumerable<Diagnostic> errors = result.Diagnostics.Where(each => each.Severity == DiagnosticSeverity.Error);
        Assert.True(result.Success, $"{string.Join('\n', errors)}\n{code}");
        if (!isProgram)
        {
            return;
        }

        image.Position = 0;
        MethodInfo main = AssemblyLoadContext.Default.LoadFromStream(image).EntryPoint!;
        try
        {
            await Task.Run(() => main.Invoke(null, main.GetParameters().Length == 0 ? null : [Array.Empty<string>()]))
                .WaitAsync(TimeSpan.FromSeconds(60));
        }
        catch (TargetInvocationException error) when (error.InnerException is OperationCanceledException cancelled)
        {
            throw new OperationCanceledException(code, cancelled);
        }
        catch (TimeoutException error)
        {
            throw new TimeoutException($"this code block did not end:\n{code}", error);
        }
    }

    [GeneratedRegex("^```csharp\n(.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    /// <summary>
    /// Matches the IP address and port of a client URL in a code block, to replace them with those of the test cluster.
    /// </summary>
    [GeneratedRegex(@"(?<=(http://|@))[\d.]+:2379")]
    private static partial Regex Endpoint();

    /// <summary>Matches the address of a peer in a private network, which the test cluster must not try to reach.</summary>
    [GeneratedRegex(@"192\.168\.[\d.]+:2380")]
    private static partial Regex PeerHost();
}
