using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Checks that the files in "deploy" and the command references in "docs" match the programs.</summary>
public sealed partial class OperatorFilesTests
{
    /// <summary>Metrics that a member exports only when it has peers or certificates, or after a failure.</summary>
    private static readonly string[] s_conditional =
    [
        "quorate_certificate_expiry_timestamp_seconds", "quorate_certificate_warning_timestamp_seconds",
        "etcd_network_peer_received_bytes_total", "etcd_network_peer_sent_bytes_total",
            "etcd_network_peer_round_trip_time_seconds_bucket",
        "quorate_task_failures_total", "quorate_spare",
    ];

    [Fact]
    public async Task A_member_exports_every_metric_used_by_the_alert_rules_or_the_dashboard()
    {
        Host host = Host.Loopback();
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string path = Path.Combine(folder.FullName, "etcd.conf.yml");
            string text = DefaultMark().Replace(await File.ReadAllTextAsync(InRepository("deploy/etcd.conf.yml")), "");
            await File.WriteAllTextAsync(path, text.Replace("localhost:23", host.Address + ":23", StringComparison.Ordinal)
                .Replace("/var/lib/etcd", folder.FullName, StringComparison.Ordinal));
            await using RunningProgram member = RunningProgram.Start(Programs.Etcd, ["--config-file", path]);
            var ctl = new Ctl(Programs.Etcdctl, host.ClientUrl);
            await ctl.UntilAsync(_ => true, "endpoint", "health");
            using var http = new HttpClient();
            string[] known = [.. Name().Matches(await http.GetStringAsync(new Uri(host.ClientUrl + "/metrics"))).Select(match =>
                match.Value)];
            foreach (string file in (string[])["deploy/prometheus/alerts.yml", "deploy/grafana/etcd.json"])
            {
                string[] used = [.. Metric().Matches(await File.ReadAllTextAsync(InRepository(file))).Select(match =>
                    match.Value).Distinct()];
                Assert.NotEmpty(used);
                Assert.Empty(used.Except(known).Except(s_conditional));
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    [Interop]
    public async Task The_Prometheus_alert_rules_pass_their_promtool_unit_tests()
    {
        Needs.Require(File.Exists("/usr/bin/promtool"), "Prometheus is not installed");
        Assert.Contains("SUCCESS", await Command.OutputAsync("/usr/bin/promtool",
            ["test", "rules", InRepository("deploy/prometheus/alerts.test.yml")]), StringComparison.Ordinal);
    }

    /// <summary>To update the docs, run "etcdctl help --markdown > docs/reference/etcdctl.md", or the same for etcdutl.</summary>
    [Theory]
    [InlineData("etcdctl")]
    [InlineData("etcdutl")]
    public async Task The_reference_docs_of_etcdctl_and_etcdutl_match_the_Markdown_help_output(string name) =>
        Assert.Equal(await File.ReadAllTextAsync(InRepository($"docs/reference/{name}.md")),
            await Command.OutputAsync(name == "etcdctl" ? Programs.Etcdctl : Programs.Etcdutl, ["help", "--markdown"]));

    internal static string InRepository(string path)
    {
        DirectoryInfo folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent ?? throw new InvalidOperationException("The tests do not run inside the repository.");
        }

        return Path.Combine(folder.FullName, path);
    }

    [GeneratedRegex("^#(?=[a-z])", RegexOptions.Multiline)]
    private static partial Regex DefaultMark();

    [GeneratedRegex("^[a-z_]+", RegexOptions.Multiline)]
    private static partial Regex Name();

    [GeneratedRegex(@"\b(?:etcd_|quorate_|process_|grpc_server_)[a-z_]+\b")]
    private static partial Regex Metric();
}
