using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Hosting.Startup;

namespace Quorate.Server.Tests.Hosting;

public sealed class DataDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-data-");

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>
    /// Quorate's file system layer gives each new directory owner-only permissions and syncs its directory entry to disk. .NET
    /// would do neither for parent directories. The test checks only the permissions, because it cannot observe the sync.
    /// </summary>
    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    [NotOnWindows]
    public void The_missing_parents_of_a_data_directory_are_created_with_owner_only_permissions()
    {
        DataDirectorySetup.Prepare($"{_directory.FullName}/a/b/data", EtcdLog.Default);

        Assert.All(["a", "a/b", "a/b/data"], name => Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode($"{_directory.FullName}/{name}")));
    }

    [Theory]
    [InlineData("", "a.etcd")]
    [InlineData("a.etcd", "")]
    public async Task A_member_does_not_start_empty_on_a_volume_that_has_its_data_in_the_other_layout(string used, string given)
    {
        string data = Path.Join(_directory.FullName, used), path = Path.Join(_directory.FullName, given);
        Directory.CreateDirectory(Path.Join(data, "member", "snap"));
        var options = new EtcdOptions(new Dictionary<string, string>
        {
            ["name"] = "a",
            ["data-dir"] = path,
            ["listen-peer-urls"] = "http://127.0.0.1:0",
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["advertise-client-urls"] = "http://127.0.0.1:0",
        });

        StartException error = await Assert.ThrowsAsync<StartException>(() =>
            new EtcdServerStarter(options, EtcdLog.Default).RunAsync(default));

        Assert.Contains($"ETCD_DATA_DIR to {data};", error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Path.Join(path, "member")));
    }

    [Fact]
    public async Task A_member_continues_from_a_disk_that_is_mounted_while_its_host_prepares_the_start()
    {
        string disk = Path.Join(_directory.FullName, "disk"), data = Path.Join(_directory.FullName, "data");
        await RunAsync(disk, () => { });
        string lineage = File.ReadAllText($"{disk}/member/history");

        await RunAsync(data, () => Directory.Move(disk, data));

        Assert.Equal(lineage, File.ReadAllText($"{data}/member/history"));

        static async Task RunAsync(string path, Action portsBound)
        {
            var options = new EtcdServerOptions
            {
                DataDirectory = path,
                ListenClientUrls = ["http://127.0.0.1:0"],
                ListenPeerUrls = ["http://127.0.0.1:0"],
            };
            await using EtcdServer server =
                await EtcdServer.StartAsync(options, _ => Task.Run(portsBound), TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public void A_member_does_not_start_empty_if_only_a_flag_beside_its_configuration_file_names_its_data()
    {
        string file = Path.Join(_directory.FullName, "etcd.yml");
        File.WriteAllText(file, "name: a\ndata-dir: ''");
        EtcdOptions Parse() => EtcdOptions.FromCommandLine([$"--config-file={file}", $"--data-dir={_directory.FullName}"],
            new Dictionary<string, string>());
        Assert.Equal("a.etcd", Parse().DataDirectory);

        _directory.CreateSubdirectory("member");

        Assert.Contains("would start empty; set data-dir in", Assert.Throws<OptionsException>(Parse).Message);
    }

    [Theory]
    [InlineData("", "b.etcd")]
    [InlineData("a.etcd", "b.etcd")]
    [InlineData("restored", "")]
    [InlineData("", "a.etcd", "")]
    [InlineData("a.etcd", "a.etcd", "")]
    public void Other_members_nearby_do_not_hinder_a_start(string given, params string[] used)
    {
        Array.ForEach(used, folder => Directory.CreateDirectory(Path.Join(_directory.FullName, folder, "member", "snap")));
        DataDirectorySetup.RefuseOtherLayout(Path.Join(_directory.FullName, given), "a");
    }

    [Fact]
    public void A_data_directory_whose_parent_is_a_regular_file_is_refused()
    {
        string file = Path.Combine(_directory.FullName, "file");
        File.WriteAllText(file, "kept");

        string message = Assert.Throws<IOException>(() => DataDirectorySetup.Prepare($"{file}/data", EtcdLog.Default)).Message;

        Assert.StartsWith("cannot access data directory: ", message, StringComparison.Ordinal);
        Assert.Contains(file, message, StringComparison.Ordinal);
        Assert.Equal("kept", File.ReadAllText(file));
    }
}
