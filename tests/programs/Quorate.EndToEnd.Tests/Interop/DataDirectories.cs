using System.Text;
using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.EndToEnd.Tests.Interop;

/// <summary>
/// Go etcd and Quorate take turns running on one data directory, and each must find all data that the other wrote.
/// </summary>
[Interop]
public sealed partial class DataDirectories
{
    private const string UsesStoredIndex = "loaded the stored key index";

    private static readonly string[] s_buckets =
        ["key", "lease", "auth", "authUsers", "authRoles", "alarm", "members", "members_removed", "cluster"];

    [Theory]
    [GoReleases]
    public async Task A_data_directory_keeps_all_data_when_Go_etcd_and_Quorate_take_turns_using_it(string release)
    {
        var go = GoEtcd.Of(release);
        await using var member = new ClusterMember("m1", Host.Loopback(), go.Etcd);
        string[] patience = ["--command-timeout=60s", "--dial-timeout=60s"];
        Ctl ctl = new(go.Etcdctl, member.Host.ClientUrl) { Options = patience };
        string[] left = [];
        foreach ((string program, int step) in (IEnumerable<(string, int)>)[(go.Etcd, 1), (Programs.Etcd, 2), (go.Etcd, 3),
            (Programs.Etcd, 4), (go.Etcd, 5)])
        {
            member.Executable = program;
            member.ExtraArguments.Clear();
            member.ExtraArguments.AddRange(["--snapshot-count=10", "--bcrypt-cost=4"]);
            member.ExtraArguments.AddRange(program == go.Etcd ? [] : [go.CompatFlag]);
            Ctl admin = step == 1 ? ctl : ctl with { Options = [.. patience, "--user=root:secret"] };
            if (step > 1)
            {
                // Start and stop the server without writing, to check that switching between Go etcd and Quorate changes no data.
                await StartAsync(member, admin);
                await member.Program!.StopAsync();
                Assert.DoesNotContain(UsesStoredIndex, member.Program!.Output);
                Assert.Equal(left, ReadAll(member));
                StoreIndex(member, program);
            }

            await StartAsync(member, admin);
            await WorkAsync(admin, step);
            await member.Program!.StopAsync();
            Assert.Equal(program != go.Etcd, member.Program!.Output.Contains(UsesStoredIndex, StringComparison.Ordinal));
            left = ReadAll(member);
            StoreIndex(member, program);
        }

        // The test added five users besides root, granted five leases, and removed five members.
        Assert.Equal(6, left.Count(line => line.StartsWith("authUsers/", StringComparison.Ordinal)));
        Assert.Equal(5, left.Count(line => line.StartsWith("lease/", StringComparison.Ordinal)));
        Assert.Equal(5, left.Count(line => line.StartsWith("members_removed/", StringComparison.Ordinal)));
    }

    /// <summary>
    /// After a run of Quorate, writes the key index file (member/index) that Quorate normally writes only for large databases. Go
    /// etcd must ignore the file, and Quorate must not use it once Go etcd has run on the directory.
    /// </summary>
    private static void StoreIndex(ClusterMember member, string program)
    {
        if (program == Programs.Etcd)
        {
            string directory = Path.Combine(member.DataDirectory, "member");
            using Backend backend = Backend.Open(LocalFileSystem.Instance, Path.Combine(directory, "snap", "db"),
                storedIndex: Path.Combine(directory, "index"));
            new Keyspace(backend, new Lessor(backend, TimeProvider.System, 1)).StoreIndex(1);
        }
    }

    private static async Task StartAsync(ClusterMember member, Ctl ctl)
    {
        member.Start(member.PeerEntry);
        await ctl.UntilAsync(_ => true, "get", "nothing");
        await ctl.UntilAsync(list => list.Contains(member.Host.ClientUrl, StringComparison.Ordinal), "member", "list");
    }

    private static async Task WorkAsync(Ctl ctl, int step)
    {
        for (int i = 0; i < 8; i++)
        {
            await ctl.RunAsync("put", $"{step}/{i}", new string('v', 400 * i));
        }

        string lease = (await ctl.RunAsync("lease", "grant", "1000000")).Split(' ')[1];
        await ctl.RunAsync("put", $"{step}/leased", "x", $"--lease={lease}");
        await ctl.RunAsync("put", "same", $"{step}");
        await ctl.RunAsync("del", $"{step}/3");
        string revision = (await ctl.RunAsync("get", "same", "-w", "fields")).Split('\n')
            .Single(line => line.StartsWith("\"ModRevision\"", StringComparison.Ordinal)).Split(" : ")[1];
        await ctl.RunAsync("compaction", revision, "--physical");
        string added = await ctl.RunAsync("member", "add", $"learner{step}", "--learner",
            $"--peer-urls=http://127.9.9.{step}:2380");
        await ctl.RunAsync("member", "remove", added.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1]);
        await ctl.RunAsync("role", "add", $"role{step}");
        await ctl.RunAsync("role", "grant-permission", $"role{step}", "readwrite", $"{step}/", $"{step}0");
        await ctl.RunAsync("user", "add", $"user{step}:secret");
        await ctl.RunAsync("user", "grant-role", $"user{step}", $"role{step}");
        if (step == 1)
        {
            await ctl.RunAsync("user", "add", "root:secret");
            await ctl.RunAsync("user", "grant-role", "root", "root");
            await ctl.RunAsync("auth", "enable");
        }
    }

    /// <summary>Reads every record of the buckets that are replicated to all members.</summary>
    private static string[] ReadAll(ClusterMember member)
    {
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance,
            Path.Combine(member.DataDirectory, "member", "snap", "db"),
            new BoltOptions { ReadOnly = true });
        using BoltReadTransaction reader = database.BeginRead();
        Assert.Empty(BoltCheck.Run(reader));
        var lines = new List<string>();
        foreach (string name in s_buckets)
        {
            BoltCursor? cursor = reader.Bucket(Encoding.ASCII.GetBytes(name))?.Cursor();
            for (bool more = cursor?.First() ?? false; more; more = cursor!.Next())
            {
                // Ignore the client URLs. A member publishes them again at each start, so they are missing if it is stopped
                // before publishing.
                string value = name == "members" ? ClientUrls().Replace(Encoding.UTF8.GetString(cursor!.Value), "")
                    : Convert.ToHexStringLower(cursor!.Value);
                lines.Add($"{name}/{Convert.ToHexStringLower(cursor.Key)} = {value}");
            }
        }

        return [.. lines];
    }

    [GeneratedRegex(",\"clientURLs\":\\[[^]]*\\]")]
    private static partial Regex ClientUrls();
}
