using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Runs Quorate's etcdutl and Go's etcdutl 3.5 on copies of the same intact and damaged files. Output, errors, log, exit
/// code and the resulting files must match (spec 07 §12).
/// </summary>
public sealed partial class SameOfflineOutput
{
    /// <summary>Without a bump, Quorate raises the revision of a single member, and warns for several.</summary>
    private const string AsInGo = " --bump-revision=0";
    private const string Restore = $"snapshot restore s.db --data-dir r{AsInGo} ";
    private const string Url = "http://127.0.0.1:1";

    private static readonly string[] s_lines =
    [
        "snapshot status s.db", "snapshot status s.db -w json", "snapshot status s.db -w fields",
            "snapshot status s.db -w protobuf",
        "snapshot status s.db -w foo", "snapshot status none.db -w foo", "snapshot status none.db", "snapshot status .",
            "snapshot status text",
        "snapshot status short.db", "snapshot status random.db", "snapshot status nohash.db", "snapshot status",
            "snapshot status a b",
        Restore, Restore + "--skip-hash-check", Restore + "--bump-revision 10 --mark-compacted", Restore + "--bump-revision 10",
        Restore + "--mark-compacted", Restore + "--bump-revision x", Restore + "--bump-revision -1", Restore + "--wal-dir w",
        Restore + "--name zz", Restore + "--initial-cluster ''",
        Restore + "--initial-cluster foo", Restore + "--initial-cluster foo --initial-advertise-peer-urls bar",
        Restore + "--initial-cluster default=ftp://a:1", Restore + "--initial-cluster ', default=x'",
        Restore + $"--initial-cluster default={Url},b=http://127.0.0.1:2 --initial-advertise-peer-urls {Url}",
        Restore + $"--initial-cluster 'default={Url} ,b= http://127.0.0.1:2' --initial-advertise-peer-urls ' {Url}'",
        Restore + $"--initial-cluster default={Url},b={Url} --initial-advertise-peer-urls {Url}",
        Restore + $"--initial-cluster default={Url} --initial-advertise-peer-urls http://127.0.0.1:2",
        Restore + $"--initial-cluster default={Url},default=http://127.0.0.1:2 --initial-advertise-peer-urls {Url}",
        Restore + $"--initial-cluster default={Url} --initial-advertise-peer-urls {Url},http://127.0.0.1:2",
        Restore + $"--initial-cluster default=http://localhost:1 --initial-advertise-peer-urls {Url}",
        Restore + "--initial-advertise-peer-urls ''", Restore + "--initial-advertise-peer-urls http://localhost",
        Restore + "--initial-advertise-peer-urls http://localhost:2380/x",
        "snapshot restore s.db --data-dir .", "snapshot restore s.db --data-dir text", "snapshot restore nohash.db --data-dir r",
        "snapshot restore nohash.db --data-dir r --skip-hash-check" + AsInGo, "snapshot restore wrong.db --data-dir r",
        "snapshot restore wrong.db --data-dir r --skip-hash-check" + AsInGo, "snapshot restore none.db --data-dir r",
        "snapshot restore . --data-dir r", "snapshot restore --data-dir r", "snapshot restore a b --data-dir r", "defrag", "foo",
        "snap stat s.db --foo", "version extra -w foo",
    ];

    [Theory]
    [GoReleases(From = "3.5", To = "3.5")]
    public async Task Etcdutl_produces_the_same_output_and_files_as_the_etcdutl_of_Go_etcd(string release)
    {
        var go = GoEtcd.Of(release);
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string files = Path.Combine(folder.FullName, "files");
            await MakeFilesAsync(go.Etcd, files);
            var differences = new List<string>();
            foreach (string line in s_lines)
            {
                string expected = await TypeAsync(folder, go.SnapshotTool, line);
                string found = await TypeAsync(folder, Programs.Etcdutl, line);
                if (expected != found)
                {
                    differences.Add($"{line}\n  Go's: {expected}\n  ours: {found}");
                }
            }

            Assert.True(differences.Count == 0, $"{differences.Count} differences:\n{string.Join("\n", differences)}");
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    /// <summary>Saves a snapshot of Go etcd, and creates damaged variants of it.</summary>
    private static async Task MakeFilesAsync(string etcd, string folder)
    {
        Directory.CreateDirectory(folder);
        string path = Path.Combine(folder, "s.db");
        await using (TestCluster cluster = await TestCluster.StartAsync([etcd]))
        {
            Ctl ctl = Ctl.To(cluster.Members[0]);
            await ctl.RunAsync("put", "a", "1");
            await ctl.RunAsync("put", "a", "2");
            await ctl.RunAsync("snapshot", "save", path);
        }

        byte[] whole = await File.ReadAllBytesAsync(path), wrong = [.. whole], random = new byte[whole.Length];
        wrong[^1] ^= 0xff;
        new Random(1).NextBytes(random);
        foreach ((string name, byte[] content) in ((string, byte[])[])
            [("wrong.db", wrong), ("random.db", random), ("nohash.db", whole[..^32]), ("short.db", whole[..1000]),
                ("text", "hi\n"u8.ToArray())])
        {
            await File.WriteAllBytesAsync(Path.Combine(folder, name), content);
        }
    }

    /// <summary>
    /// Runs an etcdutl command, and returns its exit code, its output and the resulting file names. Known differences between
    /// Quorate's and Go's etcdutl are removed.
    /// </summary>
    private static async Task<string> TypeAsync(DirectoryInfo folder, string etcdutl, string line)
    {
        // The file listing omits member/history, because only Quorate's etcdutl writes that file.
        Command command = await Command.RunAsync("bash",
            ["-c", $"cd '{folder.FullName}' && cp -r files work && cd work && '{etcdutl}' {line}; code=$?; "
                + "find . ! -path '*/member/history' | LC_ALL=C sort >&2; rm -r ../work; exit $code"]);
        string output = command.Output.StartsWith("Usage:", StringComparison.Ordinal)
            || command.Output.Contains("\nUsage:", StringComparison.Ordinal)
            ? "HELP\n" : Keys().Replace(Version().Replace(command.Output, ""), "$1N");
        string error = Usage().Replace(Place().Replace(Detail().Replace(command.Error, ""), "$1"), "HELP\n");
        error = Remedy().Replace(error, "");
        error = line.Contains("--initial-cluster", StringComparison.Ordinal) ? error : Ids().Replace(error, "ID");

        // The builds of 3.5.16 and 3.5.30 differ in one log field, and in the error for the status of a directory.
        error = error.Replace(", \"added-peer-is-learner\": false", "", StringComparison.Ordinal)
            .Replace("open .: is a directory", "invalid database", StringComparison.Ordinal);

        // When a restore rejects a snapshot, Go's etcdutl leaves a partial data directory behind. Quorate's leaves nothing.
        return $"{command.ExitCode}\n{output}"
            + $"{(command.ExitCode != 0 && etcdutl != Programs.Etcdutl ? Restored().Replace(error, "") : error)}";
    }

    /// <summary>Matches the ids of a restored cluster. Quorate's are random unless flags describe the cluster.</summary>
    [GeneratedRegex("""(?<="(cluster|added-peer)-id": ?")[0-9a-f]+""")]
    private static partial Regex Ids();

    /// <summary>Matches the details that only Quorate adds to an error, and its warning about a small bump.</summary>
    [GeneratedRegex(@"( \([^\n]*\))?; the (snapshot )?file may be [^\n]*|Warning: the bump ends at([^\n]*\n){3}")]
    private static partial Regex Detail();

    /// <summary>Matches the line with which Quorate follows etcd's error about the flags that describe a cluster.</summary>
    [GeneratedRegex("(?<=^Error: .*\n)(Write each member in )?--initial-.*\n", RegexOptions.Multiline)]
    private static partial Regex Remedy();

    [GeneratedRegex("^\\./r(/.*)?\n", RegexOptions.Multiline)]
    private static partial Regex Restored();

    /// <summary>Matches version numbers, and the snapshot's storage version, which etcdutl 3.7 prints but 3.5 does not.</summary>
    [GeneratedRegex("""Quorate Version: .*\n|3\.[0-9.]+|"Version" : \n|,"version":""|, (?=\n)""")]
    private static partial Regex Version();

    /// <summary>
    /// Matches the key count of "snapshot status". It differs because Go's etcdutl 3.5 counts the entries of all database
    /// buckets.
    /// </summary>
    [GeneratedRegex("""(^[0-9a-f]+, [0-9]+, |"totalKey":|"Keys" : )[0-9]+""")]
    private static partial Regex Keys();

    /// <summary>Matches the timestamp and source location of a log line.</summary>
    [GeneratedRegex("^[0-9T:.Z+-]+\t([a-z]+\t)[^\t]+", RegexOptions.Multiline)]
    private static partial Regex Place();

    [GeneratedRegex("(?<=\n)[^\n]*\n*Usage:.*(?=\nError:)", RegexOptions.Singleline)]
    private static partial Regex Usage();
}
