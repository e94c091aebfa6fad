using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Runs the code blocks marked "sh run" in the documentation, exactly as they are written.</summary>
public sealed partial class DocumentTests : IAsyncDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
    private readonly Host _host = Host.Loopback();
    private readonly List<RunningProgram> _servers = [];

    public async ValueTask DisposeAsync()
    {
        foreach (RunningProgram server in _servers)
        {
            await server.DisposeAsync();
        }

        Directory.Delete(_folder, recursive: true);
    }

    [Theory]
    [Interop]
    [InlineData("own-certificates.md", "Secure a member", 3)]
    public async Task The_commands_in_the_documentation_work_as_written(string page, string heading, int count)
    {
        Needs.Require(File.Exists("/usr/bin/openssl"), "openssl is not at hand");
        string[] blocks = [.. ManualShell.Blocks(page, heading).Select(block =>
            block.Replace("127.0.0.1", _host.Address, StringComparison.Ordinal))];
        Assert.Equal(count, blocks.Length);
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{Path.GetDirectoryName(Programs.Etcd)}:{Path.GetDirectoryName(Programs.Etcdctl)}:"
                + Environment.GetEnvironmentVariable("PATH"),
        };
        foreach (string block in blocks)
        {
            if (!block.StartsWith("etcd ", StringComparison.Ordinal))
            {
                await Command.OutputAsync("bash", ["-ec", $"cd {_folder}\n{block}"], environment: environment);
                continue;
            }

            var server = RunningProgram.Start("bash", ["-ec", $"cd {_folder}\nexec {block}"], environment: environment);
            _servers.Add(server);
            await Eventually.HoldsAsync(() => Task.FromResult(
                server.Output.Contains("ready to serve client requests", StringComparison.Ordinal)),
                () => server.Output);
        }
    }

    internal static IEnumerable<string> BlocksOf(string page) => Block().Matches(page).Select(match => match.Groups[1].Value);

    [GeneratedRegex("^```sh run\n(.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();
}
