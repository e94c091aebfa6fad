using System.Globalization;
using System.Text;
using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Hosting;

/// <summary>docs/etcd.md has every flag as the program has it.</summary>
public sealed class ManualTests
{
    [Fact]
    public void The_manual_has_every_flag()
    {
        DirectoryInfo folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent ?? throw new InvalidOperationException("The tests do not run inside the repository.");
        }

        string page = File.ReadAllText(Path.Combine(folder.FullName, "docs", "etcd.md"));
        string expected = page[..page.IndexOf("\n## Member\n", StringComparison.Ordinal)] + Flags();
        if (page != expected)
        {
            string path = Path.Combine(Path.GetTempPath(), "etcd.md");
            File.WriteAllText(path, expected);
            Assert.Fail($"docs/etcd.md is not what the flags are; {path} is.");
        }
    }

    private static string Flags()
    {
        var text = new StringBuilder();
        foreach (IGrouping<string, FlagDefinition> group in ServerFlags.All.GroupBy(flag => flag.Group))
        {
            text.Append(CultureInfo.InvariantCulture,
                $"\n## {group.Key}\n\n| flag | default | key in the file | |\n|---|---|---|---|\n");
            foreach (FlagDefinition flag in group)
            {
                string initial = flag.Default.Length > 0 ? $"`{flag.Default}`"
                    : "", key = ConfigFile.KeyOf(flag.Name) is { } found ? $"`{found}`" : "";
                text.Append(CultureInfo.InvariantCulture, $"| `--{flag.Name}` | {initial} | {key} | {flag.Help} |\n");
            }
        }

        text.Append("\n## Feature gates\n\n| gate | stage | default |\n|---|---|---|\n");
        foreach ((string name, bool isBeta, bool isOn) in new FeatureGates("").All)
        {
            text.Append(CultureInfo.InvariantCulture,
                $"| `{name}` | {(isBeta ? "beta" : "alpha")} | `{(isOn ? "true" : "false")}` |\n");
        }

        return text.ToString();
    }
}
