using Quorate.Backup.Offline;
using Quorate.Backup.Recovery;
using Quorate.Client;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Server.Hosting;

namespace Quorate.Backup.Tests;

/// <summary>Recovers a replica whose voter is lost, and has therefore taken acknowledged writes with it.</summary>
public sealed class LossyRecoveryTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-recovery-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("current")]
    [InlineData("behind")]
    public async Task It_keeps_the_writes_of_the_log_and_starts_above_the_revisions_and_terms_of_earlier_clusters(string database)
    {
        (long kept, long seen, ulong term) = await LoseVoterAsync(database);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        foreach (string name in (string[])["first", "second"])
        {
            await using EtcdServer recovered = await RecoverAsync(name, now += TimeSpan.FromMinutes(1));
            await using EtcdClient client = Patient.Client(recovered.ClientUrls[0]);

            Assert.Equal([("guarded", "second", kept)],
                (await client.GetPrefixAsync("")).Select(pair => (pair.KeyText, pair.ValueText, pair.ModRevision)));
            await Assert.ThrowsAsync<EtcdCompactedException>(async () => await client
                .WatchAsync(KeyRange.Prefix(""), new WatchOptions { StartRevision = seen + 1 }).FirstAsync());
            long next = await client.PutAsync("new", "");
            Assert.InRange(next, seen + (59 * 100_000), 99_999_999_999_999);
            Assert.InRange((await client.GetStatusAsync()).Term, term + 50, ulong.MaxValue);

            // A member that replayed the old log would count on from the old revision.
            await using EtcdServer joined = await StartAsync($"{name}-replica", recovered);
            await using EtcdClient other = Patient.Client(joined.ClientUrls[0]);
            Assert.Equal(next, (await other.GetAsync("new"))!.ModRevision);
            (seen, term) = (next, (await client.GetStatusAsync()).Term);
        }
    }

    /// <summary>Returns the last revision of the replica, and the last revision and term of the voter.</summary>
    /// <param name="database">With "behind", the last two writes are only in the log. One compares the other's revision.</param>
    private async Task<(long Kept, long Seen, ulong Term)> LoseVoterAsync(string database)
    {
        string path = $"{_folder}/replica/member/snap/db";
        await using EtcdServer voter = await StartAsync("voter");
        await using EtcdClient client = Patient.Client(voter.ClientUrls[0]);
        await (await StartAsync("replica", voter)).DisposeAsync();
        File.Copy(path, $"{_folder}/early.db");
        long kept;
        await using (EtcdServer replica = await StartAsync("replica", voter))
        {
            await client.PutAsync("guarded", "first");
            kept = (await client.CommitAsync(new EtcdTransaction().If(Condition.IsUnchanged((await client.GetAsync("guarded"))!))
                .Then(Operation.Put("guarded", "second")))).Revision;
            await using EtcdClient reader = Patient.Client(replica.ClientUrls[0]);
            Assert.Equal(kept, (await reader.GetAsync("guarded"))!.ModRevision);
        }

        if (database == "behind")
        {
            File.Copy($"{_folder}/early.db", path, overwrite: true);
        }

        return (kept, await client.PutAsync("lost", ""), (await client.GetStatusAsync()).Term);
    }

    private Task<EtcdServer> RecoverAsync(string name, DateTimeOffset now)
    {
        DirectoryReport report = DataDirectoryReader.Read($"{_folder}/replica", "", TimeSpan.Zero, salvages: true);
        string log = $"{report.Path}/member/wal";
        RaisedStart? raised = QuorumRecovery.ChooseStart(new SurvivingMembers([report]), log, now);
        QuorumRecovery.Apply(report, log, $"{_folder}/{name}", report.LastKnown.PeerUrls, raised);
        return StartAsync(name);
    }

    private async Task<EtcdServer> StartAsync(string name, EtcdServer? cluster = null)
    {
        EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            Name = name,
            DataDirectory = $"{_folder}/{name}",
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Join = cluster is null ? null : [.. cluster.ClientUrls],
            JoinsAsLearner = cluster is not null,
            Flags = { ["unsafe-no-fsync"] = "true" },
        });
        if (cluster is null)
        {
            await using EtcdClient client = Patient.Client(server.ClientUrls[0]);
            await client.UpdateMemberAsync((await client.GetStatusAsync()).MemberId, server.PeerUrls);
        }

        return server;
    }
}
