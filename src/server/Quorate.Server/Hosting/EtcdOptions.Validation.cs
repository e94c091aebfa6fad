using System.Net;
using Quorate.Server.Logging;
using Quorate.Server.Operations;

namespace Quorate.Server.Hosting;

/// <summary>Checks that involve several settings, in etcd's order: the first failure is reported.</summary>
public sealed partial class EtcdOptions
{
    /// <summary>Throws an <see cref="OptionsException"/> if the settings contradict each other.</summary>
    /// <param name="log">Receives warnings about valid but questionable settings.</param>
    public void Validate(EtcdLog? log = null)
    {
        ValidateLogging();
        ValidateListeners(log);
        ValidateDiscovery();
        ValidateTimes();
        Require(!IsSet("listen-client-urls") || IsSet("advertise-client-urls") || IsFromFile, AdvertisedIsMissing);
        string mode = Text("auto-compaction-mode");
        Require(mode is "periodic" or "revision", mode.Length == 0
            ? "undefined auto-compaction-mode" : $"unknown auto-compaction-mode \"{mode}\"", "auto-compaction-mode");
        ValidateRetention(mode);
        ValidateTracing();
        ValidateGates(log);
        if (Name == ServerFlags.ByName["name"].Default)
        {
            log?.Warn("it isn't recommended to use default name, please set a value for --name. Note that etcd might run into issue when multiple members "
                + "have the same default name");
        }

        ValidateTls();
    }

    internal const string AdvertisedIsMissing = "--advertise-client-urls is required when --listen-client-urls is set explicitly";

    /// <summary>Checks the rules that must pass before the log can be opened.</summary>
    internal void ValidateLogging()
    {
        Require(Text("discovery-fallback") != "proxy",
            "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"");
        Require(Text("logger") != "capnslog" || CompatVersion.Minor == 4, "--logger=capnslog is removed in v3.5");
        Require(Text("logger") is "zap" or "capnslog", $"unknown logger option \"{Text("logger")}\"", "logger");
        IReadOnlyList<string> outputs = List("log-outputs");
        Require(outputs.Count <= 1 || !outputs.Contains("default"), "multi logoutput for \"default\" is not supported yet",
            "log-outputs");
        Require(outputs.Count <= 1 || !outputs.Contains(EtcdLog.Journal),
            "running with systemd/journal but other '--log-outputs' values "
            + $"([{string.Join(' ', outputs.Select(output => $"\"{output}\""))}]) are configured with 'default'; override 'default' value with something else");
        Require(!Boolean("enable-log-rotation") || outputs.Count(EtcdLog.IsFile) == 1,
            "--log-outputs requires a single file path when --log-rotate-config-json is defined");
    }

    /// <summary>Checks the value of a file here, where its line is known. As in etcd, a flag fails later.</summary>
    private void ValidateRetention(string mode)
    {
        const string Flag = "auto-compaction-retention";
        try
        {
            _ = Operations.Compaction.CompactionRetention.Parse(mode, IsFromFile ? Text(Flag) : "");
        }
        catch (FormatException error)
        {
            throw new OptionsException(Locate($"{error.Message}; use a number or a duration such as 24h", Flag));
        }
    }

    private void ValidateListeners(EtcdLog? log)
    {
        foreach (string name in (string[])["listen-peer-urls", "listen-client-urls", "listen-client-http-urls",
            "listen-metrics-urls"])
        {
            foreach (EtcdUrl url in Urls(name).Where(url => !url.IsUnix))
            {
                Require(url.Host == "localhost" || IPAddress.TryParse(url.Host, out _),
                    $"expected IP in URL for binding ({url.Text})", name);
            }

            if (name == "listen-client-http-urls" && Urls(name).Count == 0)
            {
                log?.Warn("Running http and grpc server on single port. This is not recommended for production.");
            }
        }

        foreach (EtcdUrl url in Urls("initial-advertise-peer-urls").Where(url => url.Host.Length == 0))
        {
            throw new OptionsException(Locate(
                $"--initial-advertise-peer-urls \"{url.Text}\" must be \"host:port\" (unexpected empty host ({url.Text}))"));
        }

        foreach (EtcdUrl url in Urls("advertise-client-urls").Where(url => url.Host.Length == 0))
        {
            throw new OptionsException(Locate(
                $"--advertise-client-urls \"{url.Text}\" must be in the format \"host:port\", \"unix:/path/to/socket\" or "
                + $"\"unixs:/path/to/socket\" (unexpected empty host ({url.Text}))"));
        }
    }

    private void ValidateDiscovery()
    {
        int bootstraps = ((string[])["initial-cluster", "discovery-srv", "discovery-endpoints"]).Count(name =>
            Text(name).Length > 0);
        Require(bootstraps <= 1,
            "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery-endpoints\" or \"discovery-srv\"",
            "initial-cluster", "discovery-srv", "discovery-endpoints");
        Require((Text("discovery-token").Length > 0) == (Text("discovery-endpoints").Length > 0),
            "both --discovery-token and --discovery-endpoints must be set");
        Require(Text("discovery-endpoints").Length == 0
            || Text("discovery-endpoints").Split(',').All(endpoint => endpoint.Trim().Length > 0),
            "--discovery-endpoints must not contain empty endpoints");
    }

    private void ValidateTimes()
    {
        long heartbeat = Integer("heartbeat-interval"), election = Integer("election-timeout");
        Require(heartbeat > 0, "--heartbeat-interval must be >0 (set to 0ms)");
        Require(election > 0, "--election-timeout must be >0 (set to 0ms)");
        Require(5 * heartbeat <= election,
            $"--election-timeout[{election}ms] should be at least as 5 times as --heartbeat-interval[{heartbeat}ms]");
        Require(election <= 50000, $"--election-timeout[{election}ms] is too long, and should be set less than 50000ms");
    }

    private void ValidateTracing()
    {
        if (Boolean("enable-distributed-tracing"))
        {
            long rate = Integer("distributed-tracing-sampling-rate");
            Require(rate >= 0, "distributed tracing configurition is not valid: (tracing sampling rate must be positive)",
                "distributed-tracing-sampling-rate");
            Require(rate <= 1_000_000,
                "distributed tracing configurition is not valid: (tracing sampling rate must be less than 1000000)",
                "distributed-tracing-sampling-rate");
        }
    }

    private void ValidateGates(EtcdLog? log)
    {
        FeatureGates gates = Gates;
        bool isKept = gates.IsEnabled("LeaseCheckpointPersist"), isMade = gates.IsEnabled("LeaseCheckpoint");
        Require(isMade || !isKept, "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
            "feature-gates");
        if (isMade && !isKept)
        {
            log?.Warn("Detected that checkpointing is enabled without persistence. Consider enabling feature gate LeaseCheckpointPersist");
        }

        Require(Duration("compact-hash-check-time") > TimeSpan.Zero,
            $"--compact-hash-check-time must be >0 (set to {GoDuration.Format(Duration("compact-hash-check-time"))})");
    }

    private void ValidateTls()
    {
        foreach (string name in (string[])["tls-min-version", "tls-max-version"])
        {
            Require(Text(name) is "" or "TLS1.2" or "TLS1.3",
                $"unexpected TLS version \"{Text(name)}\" (must be one of: TLS1.2, TLS1.3)", name);
        }

        bool isOnly13 = Text("tls-min-version") == "TLS1.3";
        Require(!isOnly13 || Text("tls-max-version") != "TLS1.2", "min version (TLS1.3) is greater than max version (TLS1.2)",
            "tls-min-version", "tls-max-version");
        Require(!isOnly13 || List("cipher-suites").Count == 0, "cipher suites cannot be configured when only TLS1.3 is enabled",
            "cipher-suites");
    }

    private void Require(bool condition, string message, params string[] flags)
    {
        if (!condition)
        {
            throw new OptionsException(Locate(message, flags));
        }
    }
}
