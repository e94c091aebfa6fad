using System.Reflection;
using System.Xml.Linq;
using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Tests what users get with the package Quorate.Server, which contains the inner projects.</summary>
public sealed class PublicApiTests
{
    private static readonly string[] s_parts =
    [
        "Admin", "Auth", "CommandLine", "Diagnostics", "Fairness", "Http", "Mvcc", "Raft", "Replication", "Storage", "WebConsole",
    ];

    [Fact]
    public void The_public_API_matches_its_listing() => PublicApi.IsUnchanged("Quorate.Server", typeof(EtcdServer), "server");

    [Fact]
    public void The_inner_projects_show_only_the_exceptions_of_a_start() => Assert.Equal(
        ["Quorate.Server.Hosting.OptionsException", "Quorate.Server.Replication.BootstrapException"],
        s_parts.SelectMany(part => Assembly.Load($"Quorate.{part}").ExportedTypes).Select(type => type.FullName));

    [Fact]
    public void The_package_depends_on_all_that_the_inner_projects_need() =>
        Assert.Empty(s_parts.SelectMany(PackagesOf).Except(PackagesOf("Server")));

    private static IEnumerable<string> PackagesOf(string part) => XDocument
        .Load(Directory.GetDirectories(Path.Combine(PublicApi.Repository(), "src"))
            .Select(group => Path.Combine(group, $"Quorate.{part}", $"Quorate.{part}.csproj")).Single(File.Exists))
        .Descendants("PackageReference").Select(reference => (string)reference.Attribute("Include")!);
}
