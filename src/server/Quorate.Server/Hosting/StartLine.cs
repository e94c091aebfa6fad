using System.Runtime.InteropServices;
using Quorate.Server.Logging;
using Quorate.Server.Membership;
using Quorate.Server.Operations.Compaction;

namespace Quorate.Server.Hosting;

/// <summary>Writes the log line "starting an etcd server", which contains the important settings (spec 06 §13.2).</summary>
internal static class StartLine
{
    public static void Write(EtcdOptions options, bool isInitialized, EtcdLog log)
    {
        string member = Path.Combine(options.DataDirectory, "member");
        var kept = CompactionRetention.Parse(options.Text("auto-compaction-mode"), options.Text("auto-compaction-retention"));

        // Like etcd, log a number of revisions as that number of nanoseconds.
        TimeSpan retention = kept.Revisions > 0 ? new TimeSpan(kept.Revisions / TimeSpan.NanosecondsPerTick) : kept.Period;
        List<(string, object?)> fields =
        [
            ("etcd-version", EtcdVersion.FullFor(options.CompatVersion)),
            ("git-sha", "quorate"),
            ("go-version", RuntimeInformation.FrameworkDescription),
            ("go-os", ProgramVersion.System),
            ("go-arch", ProgramVersion.Architecture),
            ("quorate-version", ProgramVersion.Own),
            ("max-cpu-set", Environment.ProcessorCount),
            ("max-cpu-available", Environment.ProcessorCount),
            ("member-initialized", isInitialized),
            ("name", options.Name),
            ("data-dir", options.DataDirectory),
            ("wal-dir", options.Text("wal-dir")),
            ("wal-dir-dedicated", options.Text("wal-dir")),
            ("member-dir", member),
            ("force-new-cluster", options.Boolean("force-new-cluster")),
            ("heartbeat-interval", TimeSpan.FromMilliseconds(options.Integer("heartbeat-interval"))),
            ("election-timeout", TimeSpan.FromMilliseconds(options.Integer("election-timeout"))),
            .. Plain(options, "initial-election-tick-advance", "snapshot-count", "max-wals", "max-snapshots",
                "snapshot-catchup-entries"),
            .. Lists(options, "initial-advertise-peer-urls", "listen-peer-urls", "advertise-client-urls", "listen-client-urls",
                "listen-metrics-urls"),
            ("local-address", options.LocalAddress?.ToString() ?? ""),
            ("cors", options.List("cors")),
            ("host-whitelist", options.List("host-whitelist")),
            ("initial-cluster", isInitialized ? "" : options.InitialCluster),
            ("initial-cluster-state", options.Text("initial-cluster-state")),
            ("initial-cluster-token", isInitialized ? "" : options.Text("initial-cluster-token")),
            ("quota-backend-bytes", options.QuotaBytes),
            .. Plain(options, "max-request-bytes", "max-concurrent-streams", "pre-vote"),
            ("feature-gates", options.Gates.ToString()),
            ("initial-corrupt-check", false),
            ("corrupt-check-time-interval", options.Duration("corrupt-check-time")),
            ("compact-check-time-interval", options.Duration("compact-hash-check-time")),
            .. Plain(options, "auto-compaction-mode"),
            ("auto-compaction-retention", retention),
            ("auto-compaction-interval", retention),
            .. Plain(options, "discovery-token"),
            ("discovery-endpoints", options.List("discovery-endpoints")),
            .. Plain(options, "discovery-dial-timeout", "discovery-request-timeout", "discovery-keepalive-time",
                "discovery-keepalive-timeout",
                "discovery-insecure-transport", "discovery-insecure-skip-tls-verify", "discovery-cert", "discovery-key",
                    "discovery-cacert"),
            ("discovery-user", options.Text("discovery-user").Split(':')[0]),
            ("downgrade-check-interval", options.Duration("downgrade-check-time")),
            .. Plain(options, "max-learners"),
            ("v2-deprecation", "write-only"),
            ("compat-version", options.Text("compat-version")),
        ];
        log.Write(LogLevel.Info, "starting an etcd server", fields);
    }

    /// <summary>Returns flags under their own names, each value with its own type.</summary>
    private static IEnumerable<(string, object?)> Plain(EtcdOptions options, params string[] names) =>
        names.Select(name => (name, ServerFlags.ByName[name].Kind switch
        {
            FlagKind.Boolean => options.Boolean(name),
            FlagKind.Integer or FlagKind.Unsigned => options.Integer(name),
            FlagKind.Duration => options.Duration(name),
            _ => (object?)options.Text(name),
        }));

    private static IEnumerable<(string, object?)> Lists(EtcdOptions options, params string[] names) =>
        names.Select(name => (name, (object?)options.Urls(name).Select(url => url.Text)));
}
