using System.Text.Json;
using System.Text.RegularExpressions;

namespace Quorate.Repository.Tests;

/// <summary>Checks that an operator who gets an alert finds its runbook.</summary>
public sealed partial class RunbookTests
{
    [Fact]
    public void Every_alert_names_an_existing_runbook()
    {
        string[] alerts = [.. Directory.GetFiles(Path.Combine(Checkout.Root, "deploy/prometheus"), "*.yml")
            .SelectMany(path => File.ReadAllText(path).Split("- alert: ").Skip(1))];
        Assert.NotEmpty(alerts);
        Assert.All(alerts, alert => Assert.True(
            File.Exists(Path.Combine(Checkout.Root, Runbook().Match(alert).Groups[1].Value)), "Its runbook is missing."));
    }

    [Fact]
    public void Every_concern_raises_an_alert_and_has_a_remedy()
    {
        // The first four have alerts on metrics of their own. A learner may be meant to stay one. Only clients see the last.
        string[] exempt = ["no_quorum", "no_leader", "diverged", "disk_low", "learner_waits", "silent_endpoint"];
        string[] kinds = [.. EnumMember().Matches(Read("src/common/Quorate.Protocol/Verdicts/ConcernKind.cs"))
            .Select(match => JsonNamingPolicy.SnakeCaseLower.ConvertName(match.Groups[1].Value))];
        Assert.Equal(kinds.Order(), AlertedKinds().Matches(Read("deploy/prometheus/alerts.yml"))
            .SelectMany(match => match.Groups[1].Value.Split('|')).Concat(exempt).Order());
        Assert.All(kinds, kind => Assert.Contains($"`{kind}`", Read("docs/operations/runbooks/needs-attention.md")));
    }

    /// <summary>The steps are the sections "Check" and "Fix", and each item or table row in them.</summary>
    [Fact]
    public void Every_step_names_a_command_or_leads_to_another_procedure()
    {
        string[] sections = [.. Directory.GetFiles(Path.Combine(Checkout.Root, "docs/operations/runbooks"))
            .SelectMany(path => Read(path).Split("\n## ")).Where(section => section.Split('\n')[0] is "Check" or "Fix")];
        Assert.NotEmpty(sections);
        Assert.All(sections.Concat(sections.SelectMany(section => Item().Matches(section).Select(match => match.Value))),
            step => Assert.True(Command().IsMatch(step) || Procedure().IsMatch(step)));
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(Checkout.Root, path));

    [GeneratedRegex(@"^    (\w+),", RegexOptions.Multiline)]
    private static partial Regex EnumMember();

    [GeneratedRegex(@"quorate_cluster_concerns\{[^}]*kind=~?""([\w|]+)""")]
    private static partial Regex AlertedKinds();

    [GeneratedRegex(@"^(- |\d\. |\| `).*(\n  .*)*", RegexOptions.Multiline)]
    private static partial Regex Item();

    [GeneratedRegex(@"```sh|`(\w+ctl|etcdutl|chown|df|du|findmnt|grep|iostat|nc|openssl|ping|ss)\b")]
    private static partial Regex Command();

    [GeneratedRegex(@"\]\(([\w-]+|\.\./restore|\.\./securing)\.md")]
    private static partial Regex Procedure();

    [GeneratedRegex(@"^ +runbook: (docs/operations/runbooks/\S+)", RegexOptions.Multiline)]
    private static partial Regex Runbook();
}
