using System.Text;
using Quorate.Etcdutl;
using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Replication;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Tools.Tests;

/// <summary>A member and the offline tools judge a data directory of three voters, in the shapes that Go etcd leaves.</summary>
[Collection("console")]
public sealed class DirectoryJudgementTests : IDisposable
{
    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;
    private static readonly ulong[] s_voters = [1, 2, 3];
    private static readonly ulong[] s_former = [0xa1, 0xa2, 0xa3];

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-utl-").FullName;

    public DirectoryJudgementTests()
    {
        Directory.CreateDirectory(Snapshots);
        Backend.Open(s_files, Database).Dispose();
        RestoredMember.Write(s_files, Snapshots, Log, 1, s_voters.Select(id => MemberOf(id)), bump: 0, (_, _) => { });
        File.Delete($"{Data}/member/history");
        Append(new Entry(2, 4, EntryType.Normal, default));
        Edit(backend => backend.SetConsistentIndex(4, 2));
    }

    private string Data => $"{_folder}/data";

    private string Snapshots => $"{Data}/member/snap";

    private string Database => $"{Snapshots}/db";

    private string Log => $"{Data}/member/wal";

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Data_of_etcd_3_6_that_lists_the_members_from_before_a_restore_is_refused_and_stays_unchanged()
    {
        RunAs("3.6", [.. s_voters, .. s_former]);
        string[] before = ReadContents();

        Assert.Throws<BootstrapException>(() => StartMember());
        BootstrapException refusal = Assert.Throws<BootstrapException>(() => StartMember());
        (int code, string output) = Utl("check", Data, "--target-version=3.6");

        Assert.All(s_former, id => Assert.Contains($"`etcdctl member remove {id:x}`", refusal.Advice));
        Assert.Equal(before, ReadContents());
        Assert.Equal(1, code);
        Assert.Contains($"Quorate refuses it: {refusal.Message}; remedy: {refusal.Advice}", output);
        Assert.Contains("etcd 3.6 starts on it", output);
    }

    [Theory]
    [InlineData("defrag")]
    [InlineData("migrate", "--target-version=3.7")]
    public void An_offline_edit_does_not_count_as_a_run_of_Quorate(params string[] command)
    {
        RunAs("3.6", [.. s_voters, .. s_former]);
        Edit(backend => backend.Put(Buckets.Meta, [.. "filler"u8], new byte[1 << 20]));
        Edit(backend => backend.Delete(Buckets.Meta, [.. "filler"u8]));
        string[] before = ReadContents();

        Assert.Equal(0, Utl([.. command, $"--data-dir={Data}"]).Code);

        Assert.NotEqual(before, ReadContents());
        Assert.Contains("not in Raft's configuration", Assert.Throws<BootstrapException>(() => StartMember()).Message);
    }

    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public void Such_data_of_an_older_etcd_starts_with_its_three_voters(string version)
    {
        RunAs(version, [.. s_voters, .. s_former]);

        Assert.Contains("Quorate starts on it", Utl("check", Data).Output);
        Assert.Equal(s_voters, StartMember());
    }

    [Theory]
    [InlineData(ConfChangeType.AddLearnerNode)]
    [InlineData(ConfChangeType.RemoveNode)]
    internal void A_listed_member_that_a_later_entry_adds_or_removes_is_no_obstacle(ConfChangeType type)
    {
        RunAs("3.6", [.. s_voters, 4]);
        Append(new Entry(2, 5, EntryType.ConfChange, RaftWire.Encode(new ConfChange(0, type, 4, MemberOf(4).ToJson()))));

        Assert.Contains("Quorate starts on it", Utl("check", Data).Output);
        Assert.Equal([.. s_voters, 4], StartMember());
    }

    /// <summary>A member learns no lineage from a Go leader, so its commits may be all that it leaves.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_directory_on_which_Quorate_has_run_opens_with_such_members(bool hasLineage)
    {
        RunAs("3.6", [.. s_voters, .. s_former]);
        if (hasLineage)
        {
            new LineageFile(s_files, $"{Data}/member").Write(Lineage.Inherited(1));
        }
        else
        {
            Append(new Entry(2, 5, EntryType.Normal, default));
            Commit(backend => backend.SetConsistentIndex(5, 2));
        }

        Assert.Contains("Quorate starts on it", Utl("check", Data).Output);
        Assert.Equal(6, StartMember().Length);
    }

    /// <summary>etcd 3.8 writes no .snap files. It raises the storage version some seconds after the cluster version.</summary>
    [Theory]
    [InlineData("3.8")]
    [InlineData("3.7")]
    public void Data_of_etcd_3_8_can_be_restored_but_gets_one_refusal_from_the_member_check_and_recover(string storage)
    {
        RunAs("3.8", s_voters);
        Edit(backend => backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes($"{storage}.0")));
        Array.ForEach(Directory.GetFiles(Snapshots, "*.snap"), File.Delete);
        string target = $"--data-dir={_folder}/new";

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => StartMember());

        Assert.Contains("`etcdctl downgrade enable 3.7`", refusal.Advice);
        string[][] commands = [["check", Data], ["recover", Data, "--skip-peer-check"],
            ["recover", Data, "--skip-peer-check", "--apply", target]];
        Assert.All(commands, command =>
        {
            (int code, string output) = Utl(command);
            Assert.Equal(1, code);
            Assert.EndsWith($"Error: {refusal.Message}; remedy: {refusal.Advice}", output.TrimEnd());
            Assert.DoesNotContain("damaged", output);
            Assert.False(Directory.Exists($"{_folder}/new/member"));
        });

        (int restored, string said) = Utl("snapshot", "restore", Database, "--skip-hash-check", target);
        Assert.Equal(0, restored);
        Assert.Contains("Only Go etcd 3.8 starts on the restored data", said);
        Assert.EndsWith($"remedy: {refusal.Advice}", Utl("check", $"{_folder}/new").Output.TrimEnd());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Recover_prints_commands_only_for_members_without_join(bool usesJoin)
    {
        RunAs("3.7", s_voters);
        if (usesJoin)
        {
            new MemberMarkerFiles(s_files, Data).Joined.Write("3.7");
        }

        (int code, string output) = Utl("recover", Data, "--skip-peer-check", "--apply", $"--data-dir={_folder}/new");

        Assert.Equal(0, code);
        Assert.Contains("Start the others with empty directories", output);
        Assert.Equal(!usesJoin, output.Contains("\n  etcd", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("http", "http", false)]
    [InlineData("http", "https", false)]
    [InlineData("https", "https", false)]
    [InlineData("https", "http", true)]
    public void Recover_refuses_a_new_peer_URL_that_drops_TLS(string before, string after, bool refuses)
    {
        RunAs("3.7", s_voters);
        Edit(backend => backend.Put(Buckets.Members, [.. "1"u8],
            (MemberOf(1) with { PeerUrls = [$"{before}://127.0.0.1:2380"] }).ToJson()));

        (int code, string output) = Utl("recover", Data, "--skip-peer-check", "--apply", $"--data-dir={_folder}/new",
            $"--new-peer-urls=m1={after}://127.0.0.9:2380");

        Assert.Equal((refuses ? 128 : 0, !refuses), (code, Directory.Exists($"{_folder}/new")));
        Assert.Equal(refuses, output.Contains("127.0.0.9:2380 has no TLS", StringComparison.Ordinal));
    }

    /// <summary>Its database may have a raised revision, which a new member would not get from the old entries.</summary>
    [Fact]
    public void Recover_keeps_no_entries_of_a_directory_whose_forced_start_was_interrupted()
    {
        RunAs("3.7", s_voters);
        new LineageFile(s_files, $"{Data}/member")
            .Write(null, StartRefusals.UnfinishedRaiseAdvice, StartRefusals.UnfinishedRaise);

        Assert.Equal(0,
            Utl("recover", Data, "--skip-peer-check", "--keep-revision", "--apply", $"--data-dir={_folder}/new").Code);

        Assert.Equal(4UL, WriteAheadLog.Snapshots(s_files, $"{_folder}/new/member/wal").Max(snapshot => snapshot.Index));
    }

    [Theory]
    [InlineData("fence", "lost entries")]
    [InlineData("log", "the end of the log is lost")]
    [InlineData("database", "failed to find database snapshot file")]
    public void Check_refuses_what_the_member_refuses(string fault, string reason)
    {
        RunAs("3.7", s_voters);
        if (fault == "fence")
        {
            new LineageFile(s_files, $"{Data}/member").Write(null, "see `etcdutl recover --help`", reason);
        }
        else
        {
            Edit(backend => backend.SetConsistentIndex(fault == "log" ? 9UL : 1, 2));
        }

        (int code, string output) = Utl("check", Data);

        Assert.Contains(reason, Assert.Throws<BootstrapException>(() => StartMember()).Message);
        Assert.Equal(1, code);
        Assert.Matches($"Quorate refuses it: .*{reason}", output);
    }

    private static ClusterMember MemberOf(ulong id, params string[] clientUrls) =>
        new(id, [$"http://127.0.0.{id}:2380"], $"m{id:x}", clientUrls, IsLearner: false);

    private static (int Code, string Output) Utl(params string[] words)
    {
        using var output = new StringWriter();
        TextWriter realOutput = Console.Out, realError = Console.Error;
        try
        {
            Console.SetOut(output);
            Console.SetError(output);
            return (UtlProgram.Run(words), output.ToString());
        }
        finally
        {
            Console.SetOut(realOutput);
            Console.SetError(realError);
        }
    }

    /// <summary>Gives the database what a version of etcd stores about itself and these members.</summary>
    private void RunAs(string version, ulong[] listed) => Edit(backend =>
    {
        backend.Put(Buckets.Cluster, [.. "clusterVersion"u8], Encoding.ASCII.GetBytes($"{version}.0"));
        if (Version.Parse(version).Minor >= 6)
        {
            backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes($"{version}.0"));
        }

        foreach (ulong id in listed)
        {
            backend.Put(Buckets.Members, Encoding.ASCII.GetBytes($"{id:x}"), MemberOf(id, $"http://127.0.0.{id}:2379").ToJson());
        }
    });

    /// <summary>Changes the database as Go etcd does, without a checksum in the root page or a mark in the meta pages.</summary>
    private void Edit(Action<Backend> change)
    {
        Commit(change);
        byte[] file = File.ReadAllBytes(Database);
        int size = BoltMeta.TryRead(file.AsSpan(BoltMeta.Offset), out _)!.Value.PageSize;
        foreach (int start in (int[])[BoltMeta.Offset, size + BoltMeta.Offset])
        {
            int root = (int)BoltMeta.TryRead(file.AsSpan(start), out _)!.Value.Root;
            Array.Clear(file, ((root + 1) * size) - PageChecksums.Size, PageChecksums.Size);
            Array.Clear(file, start + BoltMeta.Size, BoltMeta.SizeWithMarks - BoltMeta.Size);
        }

        File.WriteAllBytes(Database, file);
    }

    private void Commit(Action<Backend> change)
    {
        using Backend backend = Backend.Open(s_files, Database);
        change(backend);
        backend.Commit();
    }

    private void Append(Entry entry)
    {
        using WriteAheadLog log = WriteAheadLog.Open(s_files, Log, WriteAheadLog.Snapshots(s_files, Log)[^1]).Log;
        log.Append(new HardState(entry.Term, 0, 4), [entry]);
        log.Sync();
    }

    private string[] ReadContents() => [.. Directory.GetFiles(Data, "*", SearchOption.AllDirectories)
        .Order(StringComparer.Ordinal).Select(path => $"{path} {Crc32C.Update(0, File.ReadAllBytes(path))}")];

    /// <summary>Starts the first member without any peer, stops it, and returns the members that it has listed.</summary>
    private ulong[] StartMember()
    {
        var cluster = new VirtualCluster("m1");
        MemberOptions options = cluster[0].Options(joins: false) with { Files = s_files, DataDirectory = Data };
        Member member = cluster.Wait(new MemberStart(options, cluster[0]).RunAsync(CancellationToken.None));
        ulong[] listed = [.. member.Cluster.Sorted.Select(each => each.Id)];
        cluster[0].Attach(member);
        cluster[0].Stop();
        return listed;
    }
}
