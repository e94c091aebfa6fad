using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Tests etcdutl's error messages and the output formats of "snapshot status" (spec 07 §12).</summary>
public sealed class EtcdutlTests(OneMember member) : IClassFixture<OneMember>
{
    [Theory]
    [InlineData("snapshot status", 128, "Error: snapshot status requires exactly one argument\n")]
    [InlineData("snap stat /none.db", 1, "Error: stat /none.db: no such file or directory\n")]
    [InlineData("snapshot restore", 128, "Error: snapshot restore requires exactly one argument\n")]
    [InlineData("snapshot restore x --bump-revision 10", 128, "Error: --mark-compacted required if --revision-bump > 0\n")]
    [InlineData("snapshot restore x --bump-revision 10 --mark-compacted --keep-revision", 128,
        "Error: give --keep-revision or --bump-revision, not both\n")]
    [InlineData("snapshot restore x --name zz", 1,
    "Error: couldn't find local name \"zz\" in the initial cluster configuration\n--initial-cluster has its default")]
    [InlineData("snapshot restore x --initial-cluster m1", 1,
        "Error: URL scheme must be http, https, unix, or unixs: \nWrite each member in --initial-cluster as")]
    [InlineData("snapshot restore x –name zz", 128,
        "Error: snapshot restore requires exactly one argument\nA typographic dash begins no flag: write --name with")]
    [InlineData("hashkv", 1, "Error: accepts 1 arg(s), received 0\n")]
    [InlineData("hashkv /none.db", 1, "Error: stat /none.db: no such file or directory\n")]
    [InlineData("defrag", 1, "Error: required flag(s) \"data-dir\" not set\n")]
    [InlineData("defrag --data-dir /none", 1,
        "Error: Failed to defragment etcd data[/none] (stat /none/member/snap/db: no such file or directory)\n")]
    [InlineData("migrate", 1, "Error: required flag(s) \"data-dir\", \"target-version\" not set\n")]
    [InlineData("migrate --data-dir /none --target-version 3.6.1", 128,
        "Error: wrong target version format, expected \"X.Y\", got \"3.6.1\"\n")]
    [InlineData("migrate --data-dir /none --target-version 3.x", 128,
        "Error: failed to parse target version: strconv.ParseInt: parsing \"x\": invalid syntax\n")]
    [InlineData("migrate --data-dir /none --target-version 3.-1", 128,
        "Error: failed to parse target version: -1 is out of range\n")]
    [InlineData("migrate --data-dir /none --target-version 3.4", 128,
        "Error: target version \"3.4\" not supported. Minimal \"3.5\"\n")]
    [InlineData("migrate --data-dir /none --target-version 3.6", 1,
        "Error: stat /none/member/snap/db: no such file or directory\n")]
    [InlineData("completion ksh", 1, "Error: invalid argument \"ksh\" for \"etcdutl completion\"\n")]
    [InlineData("bogus", 1, "Error: unknown command \"bogus\" for \"etcdutl\"\nRun 'etcdutl --help' for usage.\n")]
    [InlineData("version --bogus", 1, "Error: unknown flag: --bogus\n")]
    public async Task Etcdutl_rejects_invalid_arguments_with_a_message_and_an_exit_code(string line, int code, string error)
    {
        Command command = await Command.RunAsync(Programs.Etcdutl, line.Split(' '));
        Assert.Equal((code, ""), (command.ExitCode, command.Output));
        Assert.StartsWith(error, command.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Snapshot_status_prints_every_supported_output_format()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string path = Path.Combine(folder.FullName, "s.db");
            await member.Ctl.RunAsync("put", "a", "b");
            await member.Ctl.RunAsync("snapshot", "save", path);
            if (!OperatingSystem.IsWindows())
            {
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
            }

            Assert.Equal(32, new FileInfo(path).Length % 512);
            Assert.Empty(Directory.GetFiles(Path.GetDirectoryName(path)!, "*.part"));
            await AssertAsync("simple", "^[0-9a-f]+, [0-9]+, [0-9]+, [0-9.]+ [kM]B, 3\\.7\\.0\n$");
            await AssertAsync("json",
                "^{\"hash\":[0-9]+,\"revision\":[0-9]+,\"totalKey\":[0-9]+,\"totalSize\":[0-9]+,\"version\":\"3\\.7\\.0\"}\n$");
            await AssertAsync("fields",
                "^\"Hash\" : [0-9]+\n\"Revision\" : [0-9]+\n\"Keys\" : [0-9]+\n\"Size\" : [0-9]+\n\"Version\" : 3\\.7\\.0\n$");
            await AssertAsync("table", "\n\\| +HASH +\\| REVISION \\| TOTAL KEYS \\| TOTAL SIZE \\| VERSION \\|\n");
            Command refused = await Command.RunAsync(Programs.Etcdutl, ["snapshot", "status", path, "-w", "protobuf"]);
            Assert.Equal((4, "Error: protobuf not supported as output format\n"), (refused.ExitCode, refused.Error));

            async Task AssertAsync(string format, string pattern) =>
                Assert.Matches(pattern, await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "status", path, "-w", format]));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
