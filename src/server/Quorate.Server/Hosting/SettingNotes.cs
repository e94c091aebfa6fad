using Quorate.Diagnostics.Text;
using Quorate.Server.Logging;

namespace Quorate.Server.Hosting;

/// <summary>Logs settings that the server adjusts, and settings that are not recommended (spec 06 §4, §13).</summary>
internal static class SettingNotes
{
    private const long RecommendedRequest = 10 * 1024 * 1024;

    /// <summary>In bytes. Databases up to this size are measured with every operation (docs/benchmarks.md).</summary>
    private const long HighestQuota = 32L * 1024 * 1024 * 1024;

    private static readonly TimeSpan s_leastTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_leastInterval = TimeSpan.FromMilliseconds(100);

    public static void Write(EtcdOptions options, EtcdLog log)
    {
        foreach (string name in ((string[])["raft-read-timeout", "raft-write-timeout"]).Where(name =>
            options.Duration(name) < s_leastTimeout))
        {
            log.Info($"{name} increased to minimum value: 5s");
        }

        if (options.Integer("max-request-bytes") is > RecommendedRequest and long request)
        {
            log.Warn("exceeded recommended request limit", ("max-request-bytes", request),
                ("max-request-size", ByteSize.Format(request)),
                ("recommended-request-bytes", RecommendedRequest),
                    ("recommended-request-size", ByteSize.Format(RecommendedRequest)));
        }

        if (options.Text("logger") == "capnslog")
        {
            log.Warn("--logger=capnslog has no effect: the log has the format of --logger=zap");
        }

        if (options.Text("auth-token") == "simple")
        {
            log.Warn("simple token is not cryptographically signed");
        }

        if (options.Integer("bcrypt-cost") is < 4 or > 31)
        {
            log.Warn("use default bcrypt cost instead of the invalid given cost", ("min-cost", 4), ("max-cost", 31),
                ("default-cost", 10),
                ("given-cost", options.Integer("bcrypt-cost")));
        }

        if (options.List("cors") is [] or ["*"] && !options.Boolean("client-cert-auth"))
        {
            log.Info("any page in a browser that reaches this member may write to it while it has no users; "
                + "--cors with a list keeps other origins out");
        }

        LogQuota(options.Integer("quota-backend-bytes"), options.QuotaBytes, log);
        if (options.Integer("snapshot-count") == 0)
        {
            log.Info("updating snapshot-count to default", ("given-snapshot-count", 0), ("updated-snapshot-count", 10_000));
        }

        if (options.Duration("watch-progress-notify-interval") is { Ticks: > 0 } interval && interval < s_leastInterval)
        {
            log.Warn("adjusting watch progress notify interval to minimum period",
                ("min-watch-progress-notify-interval", s_leastInterval));
        }
    }

    private static void LogQuota(long given, long quota, EtcdLog log)
    {
        const string Name = "v3-applier";
        if (given < 0)
        {
            log.Info("disabled backend quota", ("quota-name", Name), ("quota-size-bytes", given));
            return;
        }

        if (quota > HighestQuota)
        {
            log.Warn("quota exceeds the maximum value", ("quota-name", Name), ("quota-size-bytes", quota),
                ("quota-size", ByteSize.Format(quota)),
                ("quota-maximum-size-bytes", HighestQuota), ("quota-maximum-size", ByteSize.Format(HighestQuota)));
        }

        log.Info(given == 0 ? "enabled backend quota with default value" : "enabled backend quota",
            ("quota-name", Name), ("quota-size-bytes", quota), ("quota-size", ByteSize.Format(quota)));
    }
}
