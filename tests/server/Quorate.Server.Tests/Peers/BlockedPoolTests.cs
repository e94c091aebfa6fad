using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Peers;

/// <summary>
/// Raft keeps working while the thread pool is completely blocked. This test cannot run in parallel with others.
/// </summary>
[Collection(nameof(BlockedPoolTests))]
[CollectionDefinition(nameof(BlockedPoolTests), DisableParallelization = true)]
[NotUnderWine]
public sealed class BlockedPoolTests : IDisposable
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-pool").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("http")]
    [InlineData("https")]
    public async Task Raft_heartbeats_appends_and_votes_are_delivered_even_if_the_thread_pool_is_blocked(string scheme)
    {
        Place[] places = [Place.Find(), Place.Find(), Place.Find()];
        string[] urls = [.. places.Select(place => $"{scheme}://{place.Address}:{place.PeerPort}")];
        RecordedLog[] logs = [new(), new(), new()];
        EtcdServer[] servers = await Task.WhenAll(places.Select((place, index) => StartAsync(index, place, urls, logs[index])));
        try
        {
            // Wait for the peer streams before blocking the thread pool, because opening a stream needs the pool.
            Await(() => logs.All(log => log.Text.AsSpan().Count("established TCP streaming") >= 8), "all streams");
            Member[] members = [.. servers.Select(server => (Member)server.Member)];
            await BlockedPool.RunAsync(() => Exercise(members));
        }
        finally
        {
            await Task.WhenAll(servers.Select(server => server.StopAsync()));
        }
    }

    private static void Exercise(Member[] members)
    {
        Await(() => members.Any(member => member.IsLeader), "a leader");
        Member leader = members.First(member => member.IsLeader), follower = members.First(member => member != leader);
        ulong term = leader.Term;

        // Send more data than the socket buffers hold, in both directions.
        long revision = leader.Keyspace.Revision;
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFrom(new byte[1_400_000]) };
        for (int count = 0; count < 10; count++)
        {
            _ = (count % 2 == 0 ? leader : follower).ProposeAsync(new InternalRaftRequest { Put = put }, default).AsTask();
        }

        Await(() => members.All(member => member.Keyspace.Revision == revision + 10), "the puts");

        // Without heartbeats, a follower would start an election within this time.
        Assert.False(SpinWait.SpinUntil(() => members.Any(member => member.LeaderId != leader.Id),
            2.2 * leader.Options.ElectionTimeout));
        Assert.Equal([(leader.Id, term)], members.Select(member => (member.LeaderId, member.Term)).Distinct());

        _ = leader.MoveLeaderAsync(follower.Id, CancellationToken.None);
        Await(() => members.All(member => member.LeaderId == follower.Id && member.AppliedTerm == term + 1), "the election");
    }

    private static void Await(Func<bool> condition, string what) =>
        Assert.True(SpinWait.SpinUntil(condition, s_patience), $"waited in vain for {what}");

    private Task<EtcdServer> StartAsync(int index, Place place, string[] urls, RecordedLog log)
    {
        string client = $"http://{place.Address}:{place.ClientPort}";
        string[] flags =
        [
            $"--name=m{index}", $"--data-dir={Path.Combine(_directory, $"m{index}")}", $"--listen-client-urls={client}",
            $"--advertise-client-urls={client}", $"--listen-peer-urls={urls[index]}",
            $"--initial-advertise-peer-urls={urls[index]}", "--peer-auto-tls", "--unsafe-no-fsync",
            $"--initial-cluster={string.Join(',', urls.Select((url, number) => $"m{number}={url}"))}",
        ];
        return new EtcdServerStarter(EtcdOptions.FromCommandLine(flags, new Dictionary<string, string>()), log.Log)
            .RunAsync(TestContext.Current.CancellationToken);
    }
}
