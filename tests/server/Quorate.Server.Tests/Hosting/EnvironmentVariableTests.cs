using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>How the server reads and logs its ETCD_ variables.</summary>
public sealed class EnvironmentVariableTests
{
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
                "warn unrecognized environment variable (environment-variable, ETCD_FOO)",
                "info recognized and used environment variable (variable-name, ETCD_NAME) (variable-value, zz)",
                "warn cannot set special environment variable (key, ETCD_VERSION) (value, x)",
            ],
            options.Notes.Select(note => $"{note.Level} {note.Message} {string.Join(' ', note.Fields)}"));
    }

    [Theory]
    [InlineData("\"m1\"")]
    [InlineData("'m1'")]
    [InlineData("m1\r")]
    public void Quotes_and_a_carriage_return_are_stripped_from_an_environment_variable(string value) =>
        Assert.Equal("m1", EtcdOptions.FromCommandLine([], new Dictionary<string, string> { ["ETCD_NAME"] = value }).Name);
}
