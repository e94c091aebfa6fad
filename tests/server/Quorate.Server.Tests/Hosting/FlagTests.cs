using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;

namespace Quorate.Server.Tests.Hosting;

/// <summary>
/// Valid and invalid values of every server flag, on the command line, in the environment and in a file (spec 06 §1 to §4).
/// </summary>
public sealed class FlagTests : IDisposable
{
    private static readonly Dictionary<string, string> s_none = [];

    /// <summary>For flags that accept only certain values: a valid value, an invalid value and its error message.</summary>
    private static readonly Dictionary<string, (string Valid, string? Invalid, string? Error)> s_special = new()
    {
        ["initial-cluster-state"] = ("existing", "foo", "invalid value"),
        ["discovery-fallback"] = ("proxy", "foo", "invalid value"),
        ["v2-deprecation"] = ("gone", "not-yet", "invalid value \"not-yet\""),
        ["feature-gates"] = ("CompactHashCheck=true", "Foo=true", "unrecognized feature gate: Foo"),
        ["cors"] = ("http://a:80", "https://example.com",
            "URL address does not have the form \"host:port\": https://example.com"),
        ["max-concurrent-streams"] = ("7", "-1", "strconv.ParseUint: parsing \"-1\": invalid syntax"),
        ["console"] = ("read-only", "yes", "must be true, false or read-only"),
        ["compat-version"] = ("3.5", "3.3", "must be one of 3.4, 3.5, 3.6, 3.7"),
        ["divergence-check"] = ("warn", "maybe", "must be stop, warn or off"),
    };

    private readonly string _file = Path.GetTempFileName();

    public static TheoryData<string> Names => [.. ServerFlags.All.Select(flag => flag.Name).Where(name => name != "config-file")];

    public void Dispose() => File.Delete(_file);

    [Theory]
    [MemberData(nameof(Names))]
    public void A_flag_can_be_set_on_the_command_line_or_in_the_environment_or_in_a_config_file(string name)
    {
        FlagDefinition flag = ServerFlags.ByName[name];
        (string valid, string? invalid, string? error) = Examples(flag);

        // A flag may begin with one or two hyphens. Its value follows an equals sign or is the next argument.
        Assert.Equal(valid, Parse([$"--{name}={valid}"]).Text(name));
        Assert.Equal(valid, Parse([$"-{name}={valid}"]).Text(name));
        if (flag.Kind == FlagKind.Boolean)
        {
            Assert.True(Parse([$"--{name}"]).Boolean(name));
        }
        else
        {
            Assert.Equal(valid, Parse([$"--{name}", valid]).Text(name));
            Assert.Equal($"flag needs an argument: -{name}", Assert.Throws<FlagException>(() => Parse([$"--{name}"])).Message);
        }

        if (invalid is not null)
        {
            string expected = flag.Kind == FlagKind.Boolean
                ? $"invalid boolean value \"{invalid}\" for -{name}: {error}"
                : $"invalid value \"{invalid}\" for flag -{name}: {error}";
            Assert.Equal(expected, Assert.Throws<FlagException>(() => Parse([$"--{name}={invalid}"])).Message);
        }

        CheckEnvironment(flag, valid, invalid, error);
        CheckFile(flag, valid);
    }

    [Fact]
    public void The_help_text_lists_every_flag()
    {
        string help = FlagHelp.AllFlags();
        Assert.All(ServerFlags.All.Where(flag => flag.Name is not ("version" or "config-file")), flag =>
            Assert.Contains($"  --{flag.Name} '", help));
        Assert.Contains("--version", FlagHelp.Usage);
        Assert.Contains("--config-file", FlagHelp.Usage);
    }

    [Fact]
    public void The_introduction_of_the_help_describes_a_dozen_flags_that_exist()
    {
        string[] names = [.. FlagHelp.Introduction.Split("\n    --")[1..].Select(line => line.Split(' ')[0])];
        Assert.Equal(12, names.Length);
        Assert.All(names, name => Assert.Contains(name, ServerFlags.ByName));
        Assert.DoesNotContain("\n  --", FlagHelp.Introduction);
    }

    /// <summary>Go etcd has no flag "console", but the specification uses that word for a log format.</summary>
    [Fact]
    public void Exactly_the_flags_that_the_specification_of_etcd_lacks_override_their_variables()
    {
        DirectoryInfo folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent ?? throw new InvalidOperationException("The tests do not run inside the repository.");
        }

        string[] quoted = File.ReadAllText(Path.Combine(folder.FullName, "spec", "06-server-operations.md")).Split('`');
        HashSet<string> known = [.. quoted.Select(text => text.TrimStart('-').Split('=', ' ')[0]).Except(["console"])];
        Assert.Equal(ServerFlags.All.Select(flag => flag.Name).Where(name => !known.Contains(name)),
            ServerFlags.All.Where(flag => flag.IsOnlyInQuorate).Select(flag => flag.Name));
    }

    [Fact]
    public void An_empty_flag_does_not_silently_discard_the_cluster_secret_of_the_environment() =>
        Assert.StartsWith("--cluster-secret is empty", Assert.Throws<OptionsException>(() => EtcdOptions.FromCommandLine(
            ["--cluster-secret="], new Dictionary<string, string> { ["ETCD_CLUSTER_SECRET"] = "file" })).Message);

    /// <summary>An ignored flag does not consume the next argument as its value.</summary>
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
    public void Passwords_are_masked_when_environment_variables_and_command_line_arguments_are_logged()
    {
        var environment = new Dictionary<string, string>
        {
            ["ETCD_DISCOVERY_PASSWORD"] = "secret",
            ["ETCD_DISCOVERY_USER"] = "root:secret",
            ["ETCD_PASSWORD"] = "secret"
        };
        EtcdOptions options = EtcdOptions.FromCommandLine([], environment);
        Assert.Equal("secret", options.Text("discovery-password"));
        Assert.DoesNotContain("secret", string.Join(' ', options.Notes.SelectMany(note => note.Fields)));
        Assert.Equal(["--discovery-password=***", "-discovery-password", "***", "--discovery-user", "root:***", "--name",
            "secret"],
            Secrets.Hide(["--discovery-password=secret", "-discovery-password", "secret", "--discovery-user", "root:secret",
                "--name", "secret"]));
    }

    [Fact]
    public void The_version_flag_works_even_with_invalid_environment_variables()
    {
        var environment = new Dictionary<string, string> { ["ETCD_NAME"] = "a", ["ETCD_PRE_VOTE"] = "maybe" };
        Assert.True(EtcdOptions.FromCommandLine(["--name=b", "--version"], environment).Boolean("version"));
    }

    /// <summary>Unlike other flags, --feature-gates accumulates its values when it is repeated.</summary>
    [Fact]
    public void A_repeated_flag_keeps_its_last_value()
    {
        EtcdOptions options =
            Parse(["--name=a", "--name=b", "--feature-gates=AllAlpha=true", "--feature-gates=LeaseCheckpoint=false"]);
        Assert.Equal("b", options.Name);
        Assert.True(options.Gates.IsEnabled("CompactHashCheck"));
        Assert.False(options.Gates.IsEnabled("LeaseCheckpoint"));
    }

    [Fact]
    public void The_server_logs_whether_it_uses_or_ignores_each_nonempty_ETCD_environment_variable()
    {
        var environment = new Dictionary<string, string>
        {
            ["ETCD_NAME"] = "zz",
            ["ETCD_FOO"] = "1",
            ["ETCD_VERSION"] = "x",
            ["ETCD_DATA_DIR"] = "",
        };
        var options = EtcdOptions.FromCommandLine([], environment);
        Assert.Equal("zz", options.Name);
        Assert.Equal(
            [
                "warn unrecognized environment variable (environment-variable, ETCD_FOO=1)",
                "info recognized and used environment variable (variable-name, ETCD_NAME) (variable-value, zz)",
                "warn cannot set special environment variable (key, ETCD_VERSION) (value, x)",
            ],
            options.Notes.Select(note => $"{note.Level} {note.Message} {string.Join(' ', note.Fields)}"));
    }

    [Theory]
    [InlineData("grpc-keepalive-min-time: 5x", "line 2: grpc-keepalive-min-time must be a duration such as 5s")]
    [InlineData("heartbeat-interval: -1", "line 2: heartbeat-interval must be a whole number of milliseconds, such as")]
    [InlineData("quota-backend-bytes: 8,5G", "line 2: quota-backend-bytes must be a whole number of bytes, or a size")]
    [InlineData("pre-vote: maybe", "line 2: pre-vote must be true or false, not \"maybe\"")]
    [InlineData("peer-transport-security: foo", "line 2: peer-transport-security must contain nested settings")]
    [InlineData("name: {a: b}", "line 2: name must be one value, not a section with keys")]
    [InlineData("name: [a]", "line 2: name must be one value, not a list")]
    [InlineData("a: b: c", "line 2: invalid YAML: ")]
    [InlineData("initial-cluster-state: foo", "line 2: unexpected clusterState \"foo\"")]
    [InlineData("feature-gates: Foo=true", "line 2: unrecognized feature gate: Foo")]
    public void An_invalid_value_in_a_config_file_is_rejected_with_its_line_number(string line, string expected)
    {
        File.WriteAllText(_file, $"# settings\n{line}\n");
        Assert.StartsWith($"{_file} {expected}", Assert.Throws<OptionsException>(() => Parse(["--config-file", _file])).Message);
    }

    /// <summary>A list may be a YAML sequence or a comma-separated string.</summary>
    [Theory]
    [InlineData("auto-compaction-retention: 1000", "auto-compaction-retention", "1000")]
    [InlineData("name: 0123", "name", "0123")]
    [InlineData("name: on", "name", "on")]
    [InlineData("name: “m1”", "name", "m1")]
    [InlineData("heartbeat-interval: \"200\"", "heartbeat-interval", "200")]
    [InlineData("pre-vote: \"false\"", "pre-vote", "false")]
    [InlineData("pre-vote: 0", "pre-vote", "false")]
    [InlineData("log-outputs: stderr,a.log", "log-outputs", "stderr,a.log")]
    [InlineData("listen-client-urls: [http://127.0.0.1:1, http://127.0.0.1:2]", "listen-client-urls",
        "http://127.0.0.1:1,http://127.0.0.1:2")]
    [InlineData("initial-cluster: [a=http://127.0.0.1:1, b=http://127.0.0.1:2]", "initial-cluster",
        "a=http://127.0.0.1:1,b=http://127.0.0.1:2")]
    public void A_config_file_accepts_values_with_or_without_quotes(
        string line, string name, string expected)
    {
        File.WriteAllText(_file, line);
        Assert.Equal(expected, Parse(["--config-file", _file]).Text(name));
    }

    [Fact]
    public void A_warning_is_logged_for_each_unknown_or_misplaced_or_repeated_key_in_a_config_file()
    {
        File.WriteAllText(_file, """
            name: m1
            client-cert-auth: true
            client-transport-security:
              ca-file: a
              peer-cert-file: b
            data_dir: /x
            raft-read-timeout: 5
            nonsense: {a: 1}
            name: m2
            """);
        Assert.Equal(
            [
                "2 client-cert-auth write it as client-transport-security: client-cert-auth",
                "4 client-transport-security.ca-file ",
                "5 client-transport-security.peer-cert-file write it as peer-transport-security: cert-file",
                "6 data_dir write it as data-dir",
                "7 raft-read-timeout only the command line can set it, as --raft-read-timeout",
                "8 nonsense ",
                "9 name ",
            ],
            Parse(["--config-file", _file]).Notes.Where(note => note.Level == "warn").Select(note =>
                string.Join(' ', ((string[])["line", "key", "hint"])
                    .Select(name => note.Fields.FirstOrDefault(field => field.Key == name).Value))));
    }

    [Fact]
    public void A_config_file_may_use_YAML_anchors_flow_collections_and_scalars_such_as_off_or_0x10()
    {
        File.WriteAllText(_file, """
            Name: &me m1
            initial-cluster-token: *me
            data-dir:
            unknown: {a: [b, {c: d}]}
            pre-vote: off
            strict-reconfig-check: yes
            quota-backend-bytes: 1e9
            max-txn-ops: 0x10
            self-signed-cert-validity: 0
            listen-metrics-urls: ""
            warning-apply-duration: 5000000
            client-transport-security: {cert-file: a.crt, key-file: a.key, allowed-cn: [p, q]}
            discovery-config: {token: t, client: {endpoints: [e], secure: {insecure-transport: false}, auth: {username: u}}}
            """);
        EtcdOptions options = Parse(["--config-file", _file, "--name", "other"]);
        Assert.Equal(("m1", "m1", "m1.etcd"), (options.Name, options.Text("initial-cluster-token"), options.DataDirectory));
        Assert.Equal((false, true), (options.Boolean("pre-vote"), options.Boolean("strict-reconfig-check")));
        Assert.Equal((1_000_000_000, 16, 1),
            (options.Integer("quota-backend-bytes"), options.Integer("max-txn-ops"),
            options.Integer("self-signed-cert-validity")));
        Assert.Equal(TimeSpan.FromMilliseconds(5), options.Duration("warning-apply-duration"));
        Assert.Equal(("a.crt", "a.key"), (options.Text("cert-file"), options.Text("key-file")));
        Assert.Equal(["p", "q"], options.List("client-cert-allowed-cn"));
        Assert.Equal(("t", "e", false, "u"), (options.Text("discovery-token"), options.Text("discovery-endpoints"),
            options.Boolean("discovery-insecure-transport"), options.Text("discovery-user")));
        File.WriteAllText(_file, "listen-client-urls: ftp://x");
        Assert.Equal("unexpected error setting up listen-client-urls: URL scheme must be http, https, unix, or unixs: ftp://x"
            + $" ({_file} line 1: listen-client-urls)",
            Assert.Throws<FileUrlException>(() => Parse(["--config-file", _file])).Message);
    }

    [Theory]
    [InlineData("experimental-listen-metrics-urls: ftp://x")]
    [InlineData("experimental-compat-version: 3.3")]
    [InlineData("experimental-feature-gates: Foo=true")]
    [InlineData("experimental-max-concurrent-streams: 5000000000")]
    [InlineData("experimental-max-learners: -1e25")]
    [InlineData("experimental-warning-apply-duration: 99999999999999h")]
    public void An_invalid_value_of_a_deprecated_setting_in_a_config_file_is_rejected_with_its_line_number(string line)
    {
        File.WriteAllText(_file, line);
        Exception error = Assert.ThrowsAny<Exception>(() => Parse(["--config-file", _file]));
        Assert.True(error is OptionsException or FileUrlException, error.ToString());
        Assert.Contains($"{_file} line 1", error.Message);
    }

    [Theory]
    [InlineData("\"m1\"")]
    [InlineData("'m1'")]
    [InlineData("m1\r")]
    public void Quotes_and_a_carriage_return_are_stripped_from_an_environment_variable(string value) =>
        Assert.Equal("m1", EtcdOptions.FromCommandLine([], new Dictionary<string, string> { ["ETCD_NAME"] = value }).Name);

    /// <summary>Editors and word processors may change the encoding, line endings, spaces and quotes of a file.</summary>
    [Fact]
    public void The_sample_config_file_gives_the_same_settings_with_other_encodings_or_whitespace_or_quotes()
    {
        DirectoryInfo folder = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(folder.FullName, "Quorate.slnx")))
        {
            folder = folder.Parent!;
        }

        string sample = File.ReadAllText(Path.Combine(folder.FullName, "deploy", "etcd.conf.yml"));
        sample = System.Text.RegularExpressions.Regex.Replace(sample, "(?m)^#(?=[a-z])", "");
        string Settings(string text, System.Text.Encoding encoding)
        {
            File.WriteAllText(_file, text, encoding);
            EtcdOptions options = Parse(["--config-file", _file]);
            Assert.DoesNotContain(options.Notes, note => note.Level == "warn"
                && !note.Message.Contains("deprecated", StringComparison.Ordinal));
            return string.Join('\n', ServerFlags.All.Select(flag => $"{flag.Name}={options.Text(flag.Name)}"));
        }

        System.Text.Encoding plain = new System.Text.UTF8Encoding(false);
        string expected = Settings(sample, plain);
        Assert.Contains("name=etcd01\n", expected);
        Assert.Equal(expected, Settings(sample.Replace("\n", "\r\n"), System.Text.Encoding.UTF8));
        Assert.Equal(expected, Settings(sample, System.Text.Encoding.Unicode));
        Assert.Equal(expected, Settings(sample.Replace(": ", ":\u00a0"), plain));
        Assert.Equal(expected, Settings(sample.Replace(" \"\"", " “”").Replace("name: etcd01", "name: “etcd01”"), plain));
        Assert.Equal(expected, Settings(sample.Replace("\n", "  \n") + "\n\n...\n", plain));
    }

    [Fact]
    public void Obsolete_flag_values_are_accepted_unless_they_ask_for_the_v2_proxy_or_v2_discovery()
    {
        Assert.Equal("m", Parse(["--proxy", "off", "--discovery", "", "--debug", "--name", "m"]).Name);
        Parse(["--v2-deprecation=not-yet", "--compat-version=3.5"]).Validate();
        Parse(["--logger=capnslog", "--compat-version=3.4"]).Validate();
        Assert.Throws<FlagException>(() => Parse(["--proxy", "on"]));
        Assert.Throws<FlagException>(() => Parse(["--discovery=http://127.0.0.1:1/token"]));
    }

    [Theory]
    [InlineData("log-level", "verbose")]
    [InlineData("log-format", "x")]
    [InlineData("auto-compaction-retention", "1w")]
    [InlineData("auto-compaction-mode", "x")]
    [InlineData("listen-metrics-urls", "127.0.0.1:1")]
    [InlineData("election-timeout", "7")]
    [InlineData("tls-min-version", "1.2")]
    [InlineData("v2-deprecation", "not-yet")]
    public void A_validation_error_in_a_config_file_is_reported_with_the_line_number_and_the_key(string key, string value)
    {
        File.WriteAllText(_file, $"name: m\n{key}: {value}\n");
        Assert.EndsWith($"({_file} line 2: {key})", Assert.ThrowsAny<Exception>(() =>
        {
            EtcdOptions options = Parse(["--config-file", _file]);
            options.Validate();
            EtcdLog.Open(options).Dispose();
        }).Message);
    }

    [Theory]
    [InlineData("---\nname: m\n---\n", 0)]
    [InlineData("name: m\n---\nname: n\n---\ndata-dir: d", 2)]
    [InlineData("name: m\n---\na: b: c", 1)]
    public void YAML_documents_after_the_first_are_ignored_with_a_warning(string text, int warnings)
    {
        File.WriteAllText(_file, text);
        EtcdOptions options = Parse(["--config-file", _file]);
        Assert.Equal(("m", warnings), (options.Name, options.Notes.Count(note => note.Level == "warn")));
    }

    [Fact]
    public void A_directory_is_rejected_as_a_config_file() => Assert.EndsWith("is a directory",
        Assert.Throws<OptionsException>(() => Parse(["--config-file", AppContext.BaseDirectory])).Message);

    private static EtcdOptions Parse(string[] arguments) => EtcdOptions.FromCommandLine(arguments, s_none);

    private static (string Valid, string? Invalid, string? Error) Examples(FlagDefinition flag) =>
        s_special.TryGetValue(flag.Name, out (string, string?, string?) special) ? special : flag.Kind switch
        {
            FlagKind.Boolean => (flag.Default == "true" ? "false" : "true", "maybe", "parse error"),
            FlagKind.Unsigned => ("7", "-1", "parse error"),
            FlagKind.Integer => ("-7", "abc", "parse error"),
            FlagKind.Duration => ("7s", "5", "parse error"),
            FlagKind.Urls => ("http://127.0.0.1:7", "ftp://127.0.0.1:1",
                "URL scheme must be http, https, unix, or unixs: ftp://127.0.0.1:1"),
            FlagKind.List => ("a,b", null, null),
            _ => ("text", null, null),
        };

    private static void CheckEnvironment(FlagDefinition flag, string valid, string? invalid, string? error)
    {
        if (flag.Name == "version")
        {
            return;
        }

        EtcdOptions With(string value, params string[] arguments) =>
            EtcdOptions.FromCommandLine(arguments, new Dictionary<string, string> { [flag.Variable] = value });
        Assert.Equal(valid, With(valid).Text(flag.Name));
        if (flag.Name == "cluster-secret")
        {
            Assert.Throws<OptionsException>(() => With(""));
        }
        else
        {
            Assert.False(With("").IsSet(flag.Name));
        }

        string argument = $"--{flag.Name}={valid}";
        if (flag.IsOnlyInQuorate)
        {
            Assert.Equal(valid, With(invalid ?? "other", argument).Text(flag.Name));
        }
        else
        {
            Assert.Equal(flag.Variable, Assert.Throws<ShadowedVariableException>(() => With("", argument)).Variable);
        }

        if (invalid is not null)
        {
            Assert.Equal($"invalid value \"{invalid}\" for {flag.Variable}: {error}",
                Assert.Throws<OptionsException>(() => With(invalid)).Message);
        }
    }

    private void CheckFile(FlagDefinition flag, string valid)
    {
        if (flag.FileKey is not { } key)
        {
            return;
        }

        string value = flag.Kind switch
        {
            FlagKind.Boolean or FlagKind.Unsigned or FlagKind.Integer => valid,
            FlagKind.Duration => "7000000000",
            FlagKind.List when flag.Name != "host-whitelist" => $"[{valid}]",
            _ => $"\"{valid}\"",
        };
        string[] sections = key.Split('.');
        File.WriteAllText(_file, string.Join("\n", sections.Select((name, depth) => $"{new string(' ', depth)}{name}:")) + " "
            + value);
        EtcdOptions options = Parse(["--config-file", _file]);
        Assert.Equal(flag.Kind == FlagKind.Duration ? "7000000000ns" : valid, options.Text(flag.Name));
    }
}
