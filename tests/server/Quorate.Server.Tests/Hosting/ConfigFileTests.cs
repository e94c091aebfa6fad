using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Settings;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>The syntax, warnings and errors of the file that --config-file names.</summary>
public sealed class ConfigFileTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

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
            client-cert-auth: false
            client-transport-security:
              key-type: a
              peer-cert-file: b
            data_dir: /x
            raft-read-timeout: 5
            nonsense: {a: 1}
            name: m2
            """);
        Assert.Equal(
            [
                "2 client-cert-auth write it as client-transport-security: client-cert-auth",
                "4 client-transport-security.key-type ",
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

    [Theory]
    [InlineData("data-dir: /srv/données")]
    [InlineData("log-outputs: [é.log]")]
    [InlineData("\u00a0data-dir: /srv")]
    public void A_setting_that_is_not_UTF8_is_rejected_but_a_comment_is_not(string line)
    {
        File.WriteAllText(_file, $"name: m # café\n{line}\n", System.Text.Encoding.Latin1);
        Assert.Matches("line 2: .*is not valid UTF-8",
            Assert.Throws<OptionsException>(() => Parse(["--config-file", _file])).Message);
    }

    /// <summary>.NET has already replaced the invalid bytes of arguments and variables.</summary>
    [Fact]
    public void A_flag_or_a_variable_that_is_not_UTF8_is_rejected()
    {
        const string Expected = "the value of data-dir is not valid UTF-8";
        Assert.StartsWith(Expected, Assert.Throws<OptionsException>(() => Parse(["--data-dir=caf\ufffd"])).Message);
        Assert.StartsWith(Expected, Assert.Throws<OptionsException>(() =>
            EtcdOptions.FromCommandLine([], new Dictionary<string, string> { ["ETCD_DATA_DIR"] = "caf\ufffd" })).Message);
    }

    [Fact]
    public void A_directory_is_rejected_as_a_config_file() => Assert.EndsWith("is a directory",
        Assert.Throws<OptionsException>(() => Parse(["--config-file", AppContext.BaseDirectory])).Message);

    private static EtcdOptions Parse(string[] arguments) =>
        EtcdOptions.FromCommandLine(arguments, new Dictionary<string, string>());
}
