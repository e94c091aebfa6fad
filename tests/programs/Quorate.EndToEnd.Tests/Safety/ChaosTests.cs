using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Members in separate network namespaces are killed, paused and partitioned, and their disks are filled. The clients' history
/// must stay linearizable. The test runs for 30 s, or for QUORATE_CHAOS_SECONDS. QUORATE_CHAOS_SEED is the random seed for
/// the faults.
/// </summary>
public sealed class ChaosTests
{
    [Fact]
    [Interop]
    public async Task The_history_of_client_requests_stays_linearizable_under_randomly_injected_faults()
    {
        Needs.Require(NamespaceNetwork.IsPossible && File.Exists("/usr/sbin/nft"),
            "network namespaces need root, iproute2 and nftables");
        int seconds = Number("QUORATE_CHAOS_SECONDS", 30), seed = Number("QUORATE_CHAOS_SEED", Random.Shared.Next(1_000_000));
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        await using var cluster = new TestCluster();
        for (int i = 1; i <= 3; i++)
        {
            var member = new ClusterMember($"m{i}", await network.AddHostAsync($"192.168.10.{10 + i}"), Programs.Etcd);
            member.ExtraArguments.AddRange(["--heartbeat-interval=50", "--election-timeout=500", "--snapshot-count=500"]);
            cluster.Members.Add(member);
        }

        await using var chaos = new Chaos(cluster, new Random(seed));

        // The store is never compacted, so that the whole history can be checked.
        await chaos.StartAsync(diskMegabytes: 300 + seconds);
        HistoryClient[] clients = [.. Enumerable.Range(0, 8).Select(number => new HistoryClient(cluster, number, seed))];
        await chaos.RunAsync(TimeSpan.FromSeconds(seconds));
        await cluster.HealthyAsync();
        foreach (HistoryClient client in clients)
        {
            await client.DisposeAsync();
        }

        await cluster.AssertEqualHashesAsync();
        StoredChange[] changes = [.. await ReadChangesAsync(cluster.Members[0])];
        Operation[] operations = [.. clients.SelectMany(client => client.Operations).OrderBy(operation => operation.Begun)];
        string report = $"seed {seed}, {seconds} s: {operations.Count(operation => operation.Answered is not null)} "
            + $"of {operations.Length} calls answered, {changes.Length} changes; {chaos}";
        TestContext.Current.TestOutputHelper?.WriteLine(report);
        Assert.True(changes.Length > 20, $"hardly anything was done: {report}");
        Assert.True(HistoryChecker.Check(operations, changes) is [],
            $"{HistoryChecker.Check(operations, changes).FirstOrDefault()}\n{report}");
        Assert.True(Linearizability.Check(operations, changes) is [],
            $"{Linearizability.Check(operations, changes).FirstOrDefault()}\n{report}");
    }

    /// <summary>Reads every change in the store with a watch from revision 1.</summary>
    private static async Task<List<StoredChange>> ReadChangesAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        long last = (await connection.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("k") },
            deadline: Connection.Within(10)))
            .Header.Revision;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            connection.Watches.Watch(deadline: Connection.Within(120));
        await watch.RequestStream.WriteAsync(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = ByteString.CopyFrom(0),
                RangeEnd = ByteString.CopyFrom(0),
                StartRevision = 1
            },
        });
        var changes = new List<StoredChange>();
        while ((changes.Count == 0 || changes[^1].Revision < last) && await watch.ResponseStream.MoveNext(default))
        {
            changes.AddRange(watch.ResponseStream.Current.Events.Select(change => new StoredChange(change.Kv.ModRevision,
                change.Kv.Key.ToStringUtf8(),
                change.Type == Protocol.KeyValues.Event.Types.EventType.Put ? change.Kv.Value.ToStringUtf8() : null)));
        }

        return changes;
    }

    private static int Number(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out int number) ? number
            : otherwise;
}
