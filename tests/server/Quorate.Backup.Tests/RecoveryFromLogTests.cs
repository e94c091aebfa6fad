using Google.Protobuf;
using Quorate.Backup.Offline;
using Quorate.Backup.Recovery;
using Quorate.Backup.Restore;
using Quorate.Client;
using Quorate.Etcdutl.Commands;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Server.Hosting;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Backup.Tests;

/// <summary>Tests "etcdutl recover" on the directory of a lone member, mostly without a database that matches its log.</summary>
public sealed class RecoveryFromLogTests : IDisposable
{
    private const string PeerUrl = "http://localhost:2380";

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-recovery-").FullName;
    private string _snapshotCount = "5";
    private string _token = "etcd-cluster";

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("zeroed")]
    [InlineData("emptied")]
    [InlineData("deleted")]
    public async Task Recover_rebuilds_a_lost_database_from_a_complete_log_and_can_do_so_again(string damage)
    {
        await WriteAsync("0", keysBefore: 0);
        for (int round = 0; round < 2; round++)
        {
            DirectoryReport report = DamageAndRead($"{round}", damage);
            var survivors = new SurvivingMembers([report]);
            Assert.False(survivors.HasQuorum);

            // Only a recovery that keeps the revision keeps the log, from which the next one can rebuild.
            string log = $"{report.Path}/member/wal";
            RaisedStart? raised = round == 0 ? null : QuorumRecovery.ChooseStart(survivors, log, DateTimeOffset.UtcNow);
            Assert.Equal(round == 1, raised is not null);
            QuorumRecovery.Apply(report, log, $"{_folder}/{round + 1}", [PeerUrl], raised);
            await WriteAsync($"{round + 1}", keysBefore: 20 * (round + 1), raised?.Revision);
        }
    }

    /// <summary>Such a log begins with entry 1 too, but lacks the restored keys.</summary>
    [Theory]
    [InlineData("zeroed")]
    [InlineData("emptied")]
    public async Task Recover_refuses_to_rebuild_the_database_of_a_restored_member(string damage)
    {
        await WriteAsync("old", keysBefore: 0);
        using (var target = RestoreDirectories.Claim($"{_folder}/new", wal: null))
        {
            SnapshotRestore.Run($"{_folder}/old/member/snap/db", target,
                NewCluster.Parse("default", PeerUrl, $"default={PeerUrl}", "", UtlContext.Log), 0, true, UtlContext.Log);
        }

        await WriteAsync("new", keysBefore: 20);
        Assert.Contains("cannot be rebuilt", Assert.Throws<BackupException>(() => DamageAndRead("new", damage)).Message);
    }

    /// <summary>With frequent snapshots, the foreign log begins at one whose file is not beside the database.</summary>
    [Theory]
    [InlineData("5")]
    [InlineData("10000")]
    public async Task Recover_and_check_refuse_the_log_of_another_cluster(string snapshotCount)
    {
        _snapshotCount = snapshotCount;
        await WriteAsync("own", keysBefore: 0);
        _token = "another";
        await WriteAsync("other", keysBefore: 0);
        await WriteAsync("other", keysBefore: 20);

        Assert.All([true, false], salvages => Assert.Contains("belong to different clusters", Assert.Throws<BackupException>(
            () => DataDirectoryReader.Read($"{_folder}/own", $"{_folder}/other/member/wal", TimeSpan.Zero, salvages)).Message));
    }

    /// <summary>The --join of the others is sure to list the host of a voter, so that wins between equal logs.</summary>
    [Theory]
    [InlineData(0, "voter", "start default as usual")]
    [InlineData(1, "learner", "start r as usual. Start the others with empty directories.\n"
        + "r was a learner, and is the only voter "
        + "now. The others find it only if their --join lists http://r:2379.")]
    public void Recover_leads_to_a_cluster_on_the_host_with_the_most_data(uint learnerLead, string chosen, string advice)
    {
        DirectoryReport voter = ReportVoterAndLearner("voter", 1, lastIndex: 3);
        DirectoryReport learner = ReportVoterAndLearner("learner", 2, lastIndex: 3 + learnerLead);

        var survivors = new SurvivingMembers([learner, voter]);
        List<string> steps = new RecoveryShellCommands(survivors, new PeerUrlChanges("", survivors), "new").Grow(false, "");

        Assert.Equal(chosen, Path.GetFileName(survivors.Best.Path));
        Assert.Contains(advice, string.Join('\n', steps));
    }

    /// <summary>Reports a directory whose log adds the voter 1 and the learner 2.</summary>
    private DirectoryReport ReportVoterAndLearner(string name, ulong id, ulong lastIndex)
    {
        List<Entry> entries =
        [
            Add(ConfChangeType.AddNode, new ClusterMember(1, [PeerUrl], "default", ["http://localhost:2379"], IsLearner: false)),
            Add(ConfChangeType.AddLearnerNode, new ClusterMember(2, ["http://r:2380"], "r", ["http://r:2379"], IsLearner: true)),
        ];
        for (ulong index = 3; index <= lastIndex; index++)
        {
            entries.Add(new Entry(2, index, EntryType.Normal, default));
        }

        using Backend empty = Backend.Open(LocalFileSystem.Instance, $"{_folder}/{name}.db");
        byte[] metadata = new Metadata { NodeID = id, ClusterID = 7 }.ToByteArray();
        var log = new WalContents(metadata, new HardState(2, 1, 3), entries, WasRepaired: false);
        return new DirectoryReport($"{_folder}/{name}", wal: null, empty, default, log, (null, IsComplete: true));

        static Entry Add(ConfChangeType type, ClusterMember member) =>
            new(2, member.Id, EntryType.ConfChange, RaftWire.Encode(new ConfChange(0, type, member.Id, member.ToJson())));
    }

    private DirectoryReport DamageAndRead(string name, string damage)
    {
        string path = $"{_folder}/{name}/member/snap/db";
        byte[] content = File.ReadAllBytes(path);
        content.AsSpan(2 * new Storage.Bolt.BoltOptions().PageSize).Clear();
        File.Delete(path);
        if (damage != "deleted")
        {
            File.WriteAllBytes(path, damage == "zeroed" ? content : []);
        }

        return DataDirectoryReader.Read($"{_folder}/{name}", "", TimeSpan.Zero, salvages: true);
    }

    private async Task WriteAsync(string name, int keysBefore, long? raised = null)
    {
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = $"{_folder}/{name}",
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            AdvertisePeerUrls = [PeerUrl],
            InitialCluster = $"default={PeerUrl}",
            Flags = { ["unsafe-no-fsync"] = "true", ["snapshot-count"] = _snapshotCount, ["initial-cluster-token"] = _token },
        });
        await using var client =
            new EtcdClient(Patient.Options with { Endpoints = server.ClientUrls });
        Assert.Equal(keysBefore, (await client.GetPrefixAsync("")).Count);
        for (int number = keysBefore; number < keysBefore + 20; number++)
        {
            Assert.Equal((raised - keysBefore ?? 1) + number + 1, await client.PutAsync($"key{number}", "value"));
        }

        // Snapshots are saved in the background. Without one, a member would simply replay its log into an empty database.
        await Eventually.HoldsAsync(() =>
            _snapshotCount != "5" || Directory.GetFiles($"{_folder}/{name}/member/snap", "*.snap").Length > 0);
    }
}
