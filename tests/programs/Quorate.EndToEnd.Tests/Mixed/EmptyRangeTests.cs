using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Differential;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// A Go etcd member proposes transactions that each put a key and delete an empty range (one with range_end ≤ key). When a
/// Quorate member applies them, its permission check must give the same result as that of Go etcd (spec 03 §6.6).
/// </summary>
[Interop]
public sealed class EmptyRangeTests
{
    private const int Users = 24;
    private const int Transactions = 40;

    [Theory]
    [GoReleases]
    public async Task Permission_checks_match_Go_etcd_for_a_delete_whose_range_end_is_not_after_its_key(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(2),
            [go.Etcd, Programs.Etcd], "--bcrypt-cost=4");
        using Side theirs = new(cluster.Members[0]), ours = new(cluster.Members[1]);
        var random = new Random(1);
        var writable = new ByteString[Users];
        for (int user = 0; user < Users; user++)
        {
            writable[user] = await AddUserAsync(theirs.Calls.Auth, $"u{user}", permissions: user + 1, random);
        }

        await CertifiedMembers.EnableUsersAsync(Ctl.To(theirs.Member));
        // etcd 3.6 and 3.7 disagree on some of these ranges, and Quorate follows the cluster version once that is decided.
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () => (await http.GetStringAsync($"{ours.Member.Host.ClientUrl}/version"))
            .Contains($"\"etcdcluster\":\"{go.Minor}.", StringComparison.Ordinal), () => "the cluster version is not decided");

        int refused = 0;
        for (int user = 0; user < Users; user++)
        {
            await theirs.LogInAsync($"u{user}", "p");
            for (int count = 0; count < Transactions; count++)
            {
                int key = random.Next(26);
                var empty = new DeleteRangeRequest { Key = Letter(key), RangeEnd = Letter(random.Next(key + 1)) };
                var txn = new TxnRequest();
                txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = writable[user] } });
                txn.Failure.Add(new RequestOp { RequestDeleteRange = empty });
                try
                {
                    await theirs.Calls.Kv.TxnAsync(txn, theirs.As($"u{user}"));
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.PermissionDenied)
                {
                    refused++;
                }
            }
        }

        await Ctl.To(ours.Member).RunAsync("--user=root:secret", "auth", "disable");
        Assert.InRange(refused, Transactions, (Users - 1) * Transactions);
        Assert.Equal(1 + (Users * Transactions) - refused, (await ours.Calls.Kv.TxnAsync(new TxnRequest())).Header.Revision);
        await cluster.AssertEqualHashesAsync();
    }

    /// <summary>Adds a user with random permissions in three roles. Returns a key that the user may write.</summary>
    private static async Task<ByteString> AddUserAsync(Protocol.Auth.AuthClient auth, string user, int permissions, Random random)
    {
        string[] roles = [$"{user}-b", $"{user}-c", $"{user}-a"];
        await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "p" });
        foreach (string role in roles)
        {
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = role });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role });
        }

        int start = 0;
        for (int count = 0; count < permissions; count++)
        {
            start = random.Next(22);
            ByteString end = random.Next(16) switch
            {
                0 => ByteString.CopyFrom(0),
                < 4 => ByteString.Empty,
                _ => Letter(start + random.Next(1, 5)),
            };
            await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest
            {
                Name = roles[count % roles.Length],
                Perm = new Permission { Key = Letter(start), RangeEnd = end, PermType = Permission.Types.Type.Readwrite },
            });
        }

        return Letter(start);
    }

    private static ByteString Letter(int number) => ByteString.CopyFrom((byte)('a' + number));
}
