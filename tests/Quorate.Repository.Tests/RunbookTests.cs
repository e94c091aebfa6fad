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
        // The first five have alerts on metrics of their own. A learner may be meant to stay one. Only clients see the last.
        string[] exempt = ["no_quorum", "no_leader", "diverged", "disk_low", "memory_low", "learner_waits", "silent_endpoint"];
        string[] kinds = [.. EnumMember().Matches(Read("src/common/Quorate.Protocol/Verdicts/ConcernKind.cs"))
            .Select(match => JsonNamingPolicy.SnakeCaseLower.ConvertName(match.Groups[1].Value))];
        Assert.Equal(kinds.Order(), AlertedKinds().Matches(Read("deploy/prometheus/alerts.yml"))
            .SelectMany(match => match.Groups[1].Value.Split('|')).Concat(exempt).Order());
        Assert.All(kinds, kind => Assert.Contains($"`{kind}`", Read("docs/operations/runbooks/needs-attention.md")));
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(Checkout.Root, path));

    [GeneratedRegex(@"^    (\w+),", RegexOptions.Multiline)]
    private static partial Regex EnumMember();

    [GeneratedRegex(@"quorate_cluster_concerns\{[^}]*kind=~?""([\w|]+)""")]
    private static partial Regex AlertedKinds();

    [GeneratedRegex(@"^ +runbook: (docs/operations/runbooks/\S+)", RegexOptions.Multiline)]
    private static partial Regex Runbook();
}
