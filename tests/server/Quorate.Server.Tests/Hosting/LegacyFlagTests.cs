using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Settings;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Flags of older etcd versions that were renamed or removed.</summary>
public sealed class LegacyFlagTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    /// <summary>An ignored flag does not consume the next argument as its value.</summary>
    [Fact]
    public void One_port_for_HTTP_and_gRPC_is_no_reason_for_a_warning()
    {
        List<string> warnings = [];
        using var log = new EtcdLog(LogLevel.Warn, (_, message, _) => warnings.Add(message));
        Parse(["--name=a"]).Validate(log);
        Assert.Empty(warnings);
    }

    [Fact]
    public void Flags_that_no_longer_exist_in_etcd_are_ignored()
    {
        Assert.Equal("m", Parse(["--snapshot", "--v", "--peer-heartbeat-interval=5", "--name=m"]).Name);
        Assert.Equal("\"5\" is not a valid flag", Assert.Throws<OptionsException>(() => Parse(["--snapshot", "5"])).Message);
    }

    /// <summary>
    /// The old name of a renamed flag sets the new flag. Every old flag logs a warning that names its replacement, if there is
    /// one.
    /// </summary>
    [Theory]
    [InlineData("experimental-corrupt-check-time", "5s", "corrupt-check-time", "use --corrupt-check-time instead")]
    [InlineData("experimental-watch-progress-notify-interval", "5s", "watch-progress-notify-interval",
        "use --watch-progress-notify-interval instead")]
    [InlineData("experimental-distributed-tracing-sampling-rate", "7", "distributed-tracing-sampling-rate",
        "use --distributed-tracing-sampling-rate instead")]
    [InlineData("experimental-backend-bbolt-freelist-type", "map", "backend-bbolt-freelist-type",
        "use --backend-bbolt-freelist-type instead")]
    [InlineData("experimental-memory-mlock", "true", "memory-mlock", "use --memory-mlock instead")]
    [InlineData("experimental-initial-corrupt-check", "true", "InitialCorruptCheck",
        "use --feature-gates=InitialCorruptCheck=true instead")]
    [InlineData("experimental-compact-hash-check-enabled", "true", "CompactHashCheck",
        "use --feature-gates=CompactHashCheck=true instead")]
    [InlineData("experimental-enable-lease-checkpoint", "true", "LeaseCheckpoint",
        "use --feature-gates=LeaseCheckpoint=true instead")]
    [InlineData("experimental-stop-grpc-service-on-defrag", "true", "StopGRPCServiceOnDefrag",
        "use --feature-gates=StopGRPCServiceOnDefrag=true instead")]
    [InlineData("experimental-initial-corrupt-check", "false", "InitialCorruptCheck", "InitialCorruptCheck=false instead")]
    [InlineData("log-output", "stdout", "log-outputs", "use --log-outputs instead")]
    [InlineData("proxy", "off", null, "--proxy has no effect")]
    [InlineData("proxy-failure-wait", "5000", null, "--proxy-failure-wait has no effect")]
    [InlineData("discovery", "", null, "--discovery has no effect")]
    [InlineData("discovery-proxy", "", null, "--discovery-proxy has no effect")]
    [InlineData("debug", "true", null, "use --log-level")]
    [InlineData("log-package-levels", "a=INFO", null, "use --log-level")]
    [InlineData("enable-v2", "true", null, "--enable-v2 has no effect")]
    [InlineData("experimental-enable-v2v3", "/v2", null, "--experimental-enable-v2v3 has no effect")]
    public void Flags_of_older_etcd_versions_are_accepted_with_a_warning(string old, string value, string? now, string warning)
    {
        string variable = "ETCD_" + old.ToUpperInvariant().Replace('-', '_');
        File.WriteAllText(_file, $"{old}: {(value == "5s" ? "5000000000" : value)}");
        EtcdOptions[] all =
        [
            Parse([$"--{old}={value}", "--name=m"]),
            EtcdOptions.FromCommandLine(["--name=m"], new Dictionary<string, string> { [variable] = value }),
            Parse(["--config-file", _file]),
        ];
        Assert.All(all, options =>
        {
            (string level, string message, _) = options.Notes.Single(note =>
                note.Message.Contains(old, StringComparison.Ordinal));
            Assert.Equal("warn", level);
            Assert.Contains(warning, message, StringComparison.Ordinal);
            if (now is not null)
            {
                Assert.Equal(value, ValueOf(options, now));
            }
        });

        string ValueOf(EtcdOptions options, string name)
        {
            if (!ServerFlags.ByName.TryGetValue(name, out FlagDefinition? flag))
            {
                return options.Gates.IsEnabled(name) ? "true" : "false";
            }

            return flag.Kind == FlagKind.Duration ? $"{options.Duration(name).TotalSeconds}s" : options.Text(name);
        }
    }

    [Fact]
    public void Setting_a_flag_under_both_its_old_and_its_new_name_is_rejected()
    {
        Assert.Equal("cannot set --experimental-corrupt-check-time and --corrupt-check-time at the same time, "
            + "please use --corrupt-check-time only",
            Assert.Throws<OptionsException>(() => Parse(["--experimental-corrupt-check-time=1s",
                "--corrupt-check-time=2s"])).Message);
        Assert.StartsWith("cannot specify both flags: --experimental-initial-corrupt-check=true and "
            + "--feature-gates=InitialCorruptCheck=false at the same time",
            Assert.Throws<OptionsException>(() => Parse(["--experimental-initial-corrupt-check",
                "--feature-gates=InitialCorruptCheck=false"])).Message);
    }

    [Fact]
    public void Obsolete_flag_values_are_accepted_unless_they_ask_for_the_v2_proxy_or_v2_discovery()
    {
        Assert.Equal("m", Parse(["--proxy", "off", "--discovery", "", "--debug", "--name", "m"]).Name);
        Parse(["--v2-deprecation=not-yet", "--compat-version=3.5"]).Validate();
        Parse(["--logger=capnslog", "--compat-version=3.4"]).Validate();
        Assert.StartsWith("--proxy is not supported: the v2 proxy has been removed",
            Assert.Throws<FlagException>(() => Parse(["--proxy", "on"])).Message);
        Assert.StartsWith("--discovery is not supported: v2 discovery has been removed",
            Assert.Throws<FlagException>(() => Parse(["--discovery=http://127.0.0.1:1/token"])).Message);
    }

    private static EtcdOptions Parse(string[] arguments) =>
        EtcdOptions.FromCommandLine(arguments, new Dictionary<string, string>());
}
