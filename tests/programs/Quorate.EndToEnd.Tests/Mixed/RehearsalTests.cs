using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Runs deploy/rehearse-migration, in a shell that has the settings of another cluster.</summary>
[Interop]
public sealed class RehearsalTests : IDisposable
{
    private static readonly string s_script = Path.Combine(Programs.Root, "deploy", "rehearse-migration");

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public RehearsalTests()
    {
        File.CreateSymbolicLink($"{_folder}/etcd", Programs.Etcd);
        File.CreateSymbolicLink($"{_folder}/etcdctl", Programs.Etcdctl);
    }

    private Dictionary<string, string> Variables => new()
    {
        ["TMPDIR"] = _folder,
        ["ETCD_CONFIG_FILE"] = $"{_folder}/other.yml",
        ["ETCDCTL_ENDPOINTS"] = $"unix://{_folder}/other",
    };

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [GoReleases(FullSizeOnly = "3.4")]
    public async Task The_rehearsal_migrates_to_Quorate_and_back(string release)
    {
        Command command = await RunAsync(GoEtcd.Of(release).Etcd);
        Assert.True(command.ExitCode == 0, command.ToString());
        Assert.Contains($"\nPASSED: etcd {release} to Quorate ", command.Output, StringComparison.Ordinal);
        Assert.Empty(Directory.GetDirectories(_folder));
    }

    [Fact]
    public async Task The_rehearsal_fails_if_an_acknowledged_write_is_missing()
    {
        File.Delete($"{_folder}/etcdctl");
        await File.WriteAllTextAsync($"{_folder}/etcdctl",
            $"#!/bin/bash\n[[ $* = *'put key/a1 '* ]] || exec '{Programs.Etcdctl}' \"$@\"\n");
        await Command.OutputAsync("chmod", ["+x", $"{_folder}/etcdctl"]);

        Command command = await RunAsync(GoEtcd.Newest.Etcd);
        Assert.Equal(1, command.ExitCode);
        Assert.Contains("lacks 1 of the acknowledged writes, such as \"key/a1 value1\"", command.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_interrupted_rehearsal_deletes_its_files()
    {
        await using var rehearsal = RunningProgram.Start(s_script, [GoEtcd.Newest.Etcd, _folder], environment: Variables);
        await rehearsal.PrintedAsync("Migrate to Quorate");
        Assert.Equal(RunningProgram.EndedByTerminate, await rehearsal.StopAsync());
        Assert.Empty(Directory.GetDirectories(_folder));
    }

    [Theory]
    [InlineData("none", "there is no etcd program")]
    [InlineData("etcd", "is Quorate; name the etcd that you migrate from")]
    [InlineData("etcdctl", "is not an etcd server")]
    public async Task The_rehearsal_refuses_a_program_that_is_not_Go_etcd(string name, string reason)
    {
        Command command = await RunAsync($"{_folder}/{name}");
        Assert.Equal(2, command.ExitCode);
        Assert.Contains(reason, command.Error, StringComparison.Ordinal);
    }

    private Task<Command> RunAsync(string etcd) =>
        Command.RunAsync(s_script, [etcd, _folder], environment: Variables, seconds: 900);
}
