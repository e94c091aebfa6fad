using System.Text.Json;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Debian's Prometheus scrapes a cluster, and runs the queries of etcd's public alerts and dashboard (spec 06 §15.6).
/// </summary>
[Interop]
public sealed class PrometheusTests
{
    private const string Program = "/usr/bin/prometheus";

    private static readonly string[] s_queries =
    [
        "up == 1",
        "sum(up{job=\"etcd\"} == bool 1) == 3",
        "max(etcd_server_has_leader) == 1",
        "sum(etcd_server_is_leader) == 1",
        "increase(etcd_server_leader_changes_seen_total[1m])",
        "sum(rate(grpc_server_handled_total{job=\"etcd\", grpc_type=\"unary\", grpc_code=\"OK\"}[1m])) by (grpc_service) > 0",
        "100 * sum(rate(grpc_server_handled_total{grpc_code=~\"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable"
            + "|DataLoss|DeadlineExceeded\"}[1m])) without (grpc_type, grpc_code) / sum(rate(grpc_server_handled_total[1m])) "
            + "without (grpc_type, grpc_code)",
        "histogram_quantile(0.99, sum(rate(grpc_server_handling_seconds_bucket{grpc_method!=\"Defragment\", grpc_type=\"unary\"}"
            + "[1m])) without (grpc_type)) > 0",
        "histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[1m])) > 0",
        "rate(etcd_server_proposals_failed_total[1m])",
        "histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[1m])) > 0",
        "histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket[1m])) > 0",
        "(last_over_time(etcd_mvcc_db_total_size_in_bytes[1m]) / last_over_time(etcd_server_quota_backend_bytes[1m])) * 100 > 0",
        "last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes[1m]) / last_over_time(etcd_mvcc_db_total_size_in_bytes[1m]) > 0",
        "sum(grpc_server_started_total{grpc_service=\"etcdserverpb.Watch\", grpc_type=\"bidi_stream\"}) - "
            + "sum(grpc_server_handled_total{grpc_service=\"etcdserverpb.Watch\", grpc_type=\"bidi_stream\"}) == 1",
        "process_resident_memory_bytes > 0",
        "rate(etcd_network_client_grpc_received_bytes_total[1m]) > 0",
        "rate(etcd_network_client_grpc_sent_bytes_total[1m]) > 0",
        "sum(rate(etcd_network_peer_received_bytes_total[1m])) by (instance) > 0",
        "sum(rate(etcd_network_peer_sent_bytes_total[1m])) by (instance) > 0",
        "sum(rate(etcd_server_proposals_committed_total[1m])) > 0",
        "sum(rate(etcd_server_proposals_applied_total[1m])) > 0",
        "sum(etcd_server_proposals_pending)",
    ];

    [Fact]
    public async Task Prometheus_returns_values_for_the_queries_in_etcds_alert_rules_and_Grafana_dashboard()
    {
        Needs.Require(File.Exists(Program), "Debian's prometheus is not installed");
        Host[] hosts = Host.Loopbacks(3);
        string directory = Directory.CreateTempSubdirectory("quorate-prometheus-").FullName;
        string configuration = Path.Combine(directory, "prometheus.yml");
        string targets = string.Join(", ", hosts.Select(host => $"'{host.Address}:2379'"));
        await File.WriteAllTextAsync(configuration, $$"""
            global: { scrape_interval: 1s }
            scrape_configs: [ { job_name: etcd, static_configs: [ { targets: [ {{targets}} ] } ] } ]
            """);
        string address = $"{hosts[0].Address}:9090";
        await using (RunningProgram prometheus = RunningProgram.Start(Program,
            [$"--config.file={configuration}", $"--storage.tsdb.path={directory}/data", $"--web.listen-address={address}"]))
        {
            // A member records its first round-trip time after 4 s, and the next 30 s later. So Prometheus starts first.
            using var http = new HttpClient { BaseAddress = new Uri($"http://{address}") };
            await Eventually.HoldsAsync(() => HasValueAsync(http, "up"), () => prometheus.Output);
            await using TestCluster cluster = await TestCluster.StartAsync(hosts, [Programs.Etcd, Programs.Etcd, Programs.Etcd],
                "--metrics=extensive");
            using var connection = new Connection(cluster.Members[0]);
            using var watch = connection.Watches.Watch();
            await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest() });
            var open = new HashSet<string>(s_queries);
            await Eventually.HoldsAsync(async () =>
                {
                    foreach (ClusterMember member in cluster.Members)
                    {
                        using var load = new Connection(member);
                        await load.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a") });
                    }

                    foreach (string query in open.ToArray())
                    {
                        if (await HasValueAsync(http, query))
                        {
                            open.Remove(query);
                        }
                    }

                    return open.Count == 0;
                },
                () => $"no value for:\n{string.Join('\n', open)}\n{prometheus.Output}", seconds: 90);
        }

        Directory.Delete(directory, recursive: true);
    }

    private static async Task<bool> HasValueAsync(HttpClient http, string query)
    {
        try
        {
            using JsonDocument answer = JsonDocument.Parse(
                await http.GetStringAsync($"/api/v1/query?query={Uri.EscapeDataString(query)}"));
            return answer.RootElement.GetProperty("data").GetProperty("result").GetArrayLength() > 0;
        }
        catch (HttpRequestException)
        {
            // Prometheus is still starting.
            return false;
        }
    }
}
