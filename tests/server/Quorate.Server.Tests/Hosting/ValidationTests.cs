using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Invalid and contradictory settings are rejected with etcd's error messages (spec 06 §7.2).</summary>
public sealed class ValidationTests
{
    public static TheoryData<string, string> Cases => new()
    {
        { "--discovery-fallback=proxy", "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"" },
        { "--logger=capnslog", "--logger=capnslog is removed in v3.5" },
        { "--logger=foo", "unknown logger option \"foo\"" },
        { "--log-outputs=stderr,default", "multi logoutput for \"default\" is not supported yet" },
        { "--enable-log-rotation", "--log-outputs requires a single file path when --log-rotate-config-json is defined" },
        { "--enable-log-rotation --log-outputs=x --log-rotation-config-json={",
            "improperly formatted log rotation config: unexpected end of JSON input" },
        {
            "--enable-log-rotation --log-outputs=x --log-rotation-config-json={\"maxsize\":\"a\"}",
            "invalid log rotation config: json: cannot unmarshal string into Go struct field "
            + "logRotationConfig.Logger.maxsize of type int"
        },
        { "--log-format=foo", "unknown log format: foo, supported values json, console" },
        { "--log-outputs=/nonexist/x.log", "open sink \"/nonexist/x.log\": open /nonexist/x.log: no such file or directory" },
        { "--listen-peer-urls=http://example.com:21402", "expected IP in URL for binding (http://example.com:21402)" },
        {
            "--initial-advertise-peer-urls=http://:21402",
            "--initial-advertise-peer-urls \"http://:21402\" must be \"host:port\" (unexpected empty host (http://:21402))"
        },
        {
            "--advertise-client-urls=http://:21402",
            "--advertise-client-urls \"http://:21402\" must be in the format \"host:port\", "
            + "\"unix:/path/to/socket\" or \"unixs:/path/to/socket\" "
                + "(unexpected empty host (http://:21402))"
        },
        {
            "--initial-cluster=a=http://a:1 --discovery-srv=x",
            "multiple discovery or bootstrap flags are set. "
            + "Choose one of \"initial-cluster\", \"discovery-endpoints\" or \"discovery-srv\""
        },
        { "--discovery-token=x", "both --discovery-token and --discovery-endpoints must be set" },
        { "--discovery-token=x --discovery-endpoints=a,", "--discovery-endpoints must not contain empty endpoints" },
        { "--heartbeat-interval=0", "--heartbeat-interval must be >0 (set to 0ms)" },
        { "--election-timeout=0", "--election-timeout must be >0 (set to 0ms)" },
        { "--election-timeout=400", "--election-timeout[400ms] should be at least as 5 times as --heartbeat-interval[100ms]" },
        { "--heartbeat-interval=2305843009213693952",
            "--election-timeout[1000ms] should be at least as 5 times as --heartbeat-interval[2305843009213693952ms]" },
        { "--election-timeout=50001", "--election-timeout[50001ms] is too long, and should be set less than 50000ms" },
        { "--listen-client-urls=http://127.0.0.1:1",
            "--advertise-client-urls is required when --listen-client-urls is set explicitly" },
        { "--auto-compaction-mode=", "undefined auto-compaction-mode" },
        { "--auto-compaction-mode=foo", "unknown auto-compaction-mode \"foo\"" },
        {
            "--enable-distributed-tracing --distributed-tracing-sampling-rate=-1",
            "distributed tracing configurition is not valid: (tracing sampling rate must be positive)"
        },
        { "--feature-gates=LeaseCheckpointPersist=true",
            "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint" },
        { "--compact-hash-check-time=0", "--compact-hash-check-time must be >0 (set to 0s)" },
        { "--max-request-bytes=0", "--max-request-bytes must be >0 (set to 0)" },
        { "--tls-min-version=TLS1.1", "unexpected TLS version \"TLS1.1\" (must be one of: TLS1.2, TLS1.3)" },
        { "--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", "min version (TLS1.3) is greater than max version (TLS1.2)" },
        { "--tls-min-version=TLS1.3 --cipher-suites=FOO", "cipher suites cannot be configured when only TLS1.3 is enabled" },
    };

    [Theory]
    [MemberData(nameof(Cases))]
    public void Invalid_or_contradictory_server_flags_are_rejected(string arguments, string expected)
    {
        var options = EtcdOptions.FromCommandLine(arguments.Split(' '), new Dictionary<string, string>());
        Assert.Equal(expected, Assert.Throws<OptionsException>(() =>
        {
            using var log = EtcdLog.Open(options);
            options.Validate(log);
        }).Message);
        File.Delete("x");
    }

    /// <summary>Also checks that a configuration file may set listen-client-urls without advertise-client-urls.</summary>
    [Fact]
    public void Validation_accepts_an_election_timeout_of_50_seconds()
    {
        EtcdOptions.FromCommandLine(["--election-timeout=50000"], new Dictionary<string, string>()).Validate();
        var values = new Dictionary<string, string> { ["listen-client-urls"] = "http://127.0.0.1:1" };
        new EtcdOptions(values) { IsFromFile = true }.Validate();
    }

    [Theory]
    [InlineData("", "default=http://localhost:2380")]
    [InlineData("--name=a", "a=http://localhost:2380")]
    [InlineData("--name=a --initial-advertise-peer-urls=http://h:2,http://h:1", "a=http://h:1,a=http://h:2")]
    [InlineData("--initial-advertise-peer-urls=http://h:1", "default=http://localhost:2380")]
    [InlineData("--name=a --discovery-srv=x", "")]
    public void The_initial_cluster_flag_defaults_to_only_the_local_member_unless_discovery_is_used(string flags, string expected)
    {
        string[] arguments = flags.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(expected, EtcdOptions.FromCommandLine(arguments, new Dictionary<string, string>()).InitialCluster);
    }
}
