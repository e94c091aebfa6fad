using System.ComponentModel;
using System.Reflection;

namespace Quorate.Server.Tests.Hosting;

public sealed class PublicTypeTests
{
    /// <summary>
    /// Every public type that this test does not list must be hidden with EditorBrowsable. Such types are public only because an
    /// earlier release exposed them, or because two assemblies share them.
    /// </summary>
    [Fact]
    public void The_server_assemblies_show_IntelliSense_only_the_types_needed_to_embed_a_server()
    {
        string[] projects = ["Server", "Replication", "Auth", "Mvcc", "Storage", "Raft", "Http", "Diagnostics"];

        IEnumerable<string> offered = projects.SelectMany(project => Assembly.Load($"Quorate.{project}").ExportedTypes)
            .Where(type => !type.IsNested && type.GetCustomAttribute<EditorBrowsableAttribute>(inherit: false) is null)
            .Select(type => type.Name);

        Assert.Equal(
            [
                "BootstrapException", "EmbeddedEtcd", "EtcdServer", "EtcdServerOptions", "EtcdServerServices", "FileUrlException",
                "FlagException", "OptionsException", "StartException",
            ],
            offered.Order(StringComparer.Ordinal));
    }
}
