using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>
/// Guards the common calls against creeping costs, by the bytes that a member allocates for each of them. Each budget is about
/// a tenth above what the native executable allocates. Before raising one, compare both builds with bench/side-by-side.
/// </summary>
/// <remarks>
/// A member that competes for the processors allocates up to a tenth more per call, which is the whole margin. The two attributes
/// put these tests into the stage of CI in which no other tests run.
/// </remarks>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class AllocationTests
{
    private const int Rounds = 5;
    private const int CallsPerRound = 400;

    private static readonly ByteString s_key = ByteString.CopyFromUtf8("key");

    [Theory]
    [InlineData("put", 256, false, 6700)]
    [InlineData("put", 256, true, 7150)]
    [InlineData("put", 15_000, false, 56_000)]
    [InlineData("txn", 256, false, 8400)]
    [InlineData("range", 256, false, 3950)]
    [InlineData("range", 256, true, 4200)]
    public async Task A_call_with_a_deadline_stays_within_its_budget(string method, int valueSize, bool logsIn, int budget)
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync", "--backend-batch-interval=1h", "--bcrypt-cost=4");
        ClusterMember member = cluster.Members[0];
        using var connection = new Connection(member);
        Metadata login = logsIn ? await LogInAsync(connection) : [];
        var put = new PutRequest { Key = s_key, Value = ByteString.CopyFrom(new byte[valueSize]) };
        var exists = new Compare { Key = s_key, Result = Compare.Types.CompareResult.Greater, Version = 0 };
        var txn = new TxnRequest { Compare = { exists }, Success = { new RequestOp { RequestPut = put } } };
        await connection.Kv.PutAsync(put, login, Connection.Within(60));

        long allocated = await BytesPerCallAsync(member, deadline => method switch
        {
            "put" => connection.Kv.PutAsync(put, login, deadline).ResponseAsync,
            "txn" => connection.Kv.TxnAsync(txn, login, deadline).ResponseAsync,
            _ => connection.Kv.RangeAsync(new RangeRequest { Key = s_key }, login, deadline).ResponseAsync,
        });

        Assert.InRange(allocated, valueSize, budget);
    }

    /// <summary>The lowest round counts, because background work and growing tables only add to the others.</summary>
    private static async Task<long> BytesPerCallAsync(ClusterMember member, Func<DateTime, Task> call)
    {
        using var http = new HttpClient();
        async Task<long> AllocatedAsync() =>
            (long)JsonNode.Parse(await http.GetStringAsync($"{member.Host.ClientUrl}/debug/vars"))!["memstats"]!["TotalAlloc"]!;

        long least = long.MaxValue;
        for (int round = 0; round < Rounds; round++)
        {
            long before = await AllocatedAsync();
            for (int count = 0; count < CallsPerRound; count++)
            {
                // As with Go's client, each call has another timeout, and so other headers than the previous one.
                await call(Connection.Within(60 + count));
            }

            least = Math.Min(least, await AllocatedAsync() - before);
        }

        return least / CallsPerRound;
    }

    private static async Task<Metadata> LogInAsync(Connection connection)
    {
        await connection.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await connection.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await connection.Auth.AuthEnableAsync(new AuthEnableRequest());
        var request = new AuthenticateRequest { Name = "root", Password = "secret" };
        return [new("token", (await connection.Auth.AuthenticateAsync(request)).Token)];
    }
}
