using System.Globalization;
using System.Text;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Checks that the flag tables in docs/reference/etcd.md match the flag definitions in the code.</summary>
public sealed class ManualTests
{
    [Fact]
    public void The_docs_page_of_the_etcd_server_lists_every_flag_with_its_current_default_and_help_text()
    {
        DirectoryInfo folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent ?? throw new InvalidOperationException("The tests do not run inside the repository.");
        }

        string page = File.ReadAllText(Path.Combine(folder.FullName, "docs", "reference", "etcd.md"));
        string expected = page[..page.IndexOf("\n## Member\n", StringComparison.Ordinal)] + Flags();
        if (page != expected)
        {
            string path = Path.Combine(Path.GetTempPath(), "etcd.md");
            File.WriteAllText(path, expected);
            Assert.Fail($"docs/reference/etcd.md is out of date. Replace it with {path}.");
        }
    }

    private static string Flags()
    {
        var text = new StringBuilder();
        foreach (IGrouping<string, FlagDefinition> group in ServerFlags.All.GroupBy(flag => flag.Group))
        {
            text.Append(CultureInfo.InvariantCulture,
                $"\n## {group.Key}\n\n| flag | default | key in the file | description |\n|---|---|---|---|\n");
            foreach (FlagDefinition flag in group)
            {
                string initial = flag.Default.Length > 0 ? $"`{flag.Default}`" : "";
                string key = flag.FileKey is null ? "" : $"`{flag.FileKey}`";
                text.Append(CultureInfo.InvariantCulture, $"| `--{flag.Name}` | {initial} | {key} | {flag.Help} |\n");
            }
        }

        text.Append("\n## Feature gates\n\n| gate | stage | default | description |\n|---|---|---|---|\n");
        foreach ((string name, bool isBeta, bool isOn) in new FeatureGates("").All)
        {
            text.Append(CultureInfo.InvariantCulture,
                $"| `{name}` | {(isBeta ? "beta" : "alpha")} | `{(isOn ? "true" : "false")}` | {FeatureGates.HelpOf(name)} |\n");
        }

        return text.ToString();
    }
}
