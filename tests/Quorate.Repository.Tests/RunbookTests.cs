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

    [GeneratedRegex(@"^ +runbook: (docs/operations/runbooks/\S+)", RegexOptions.Multiline)]
    private static partial Regex Runbook();
}
