using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Differential;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Old releases of etcd stored any permission: with an empty key, an empty or inverted range, or an unknown type. Quorate takes
/// over a data directory with such permissions (spec 03 §6.6).
/// </summary>
[Interop]
public sealed class OddPermissionTests
{
    private const string Finding = "A permission with an empty key is stored in role \"app\".";

    private static readonly int s_users = TestSize.Of(usual: 20, full: 200);

    private static GoEtcd Old => GoEtcd.All.First(go => !go.RefusesOddGrants);

    [Fact]
    public async Task Random_permissions_of_any_shape_allow_the_same_requests_as_in_Go_etcd()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Old.Etcd], "--bcrypt-cost=4");
        ClusterMember member = cluster.Members[0];
        var random = new Random(1);
        for (int user = 0; user < s_users; user++)
        {
            await AddUserAsync(member, $"u{user}", [.. Enumerable.Range(0, 1 + (user % 12)).Select(_ => new Permission
            {
                Key = RandomBound(random),
                RangeEnd = RandomBound(random),
                PermType = (Permission.Types.Type)Math.Min(random.Next(5), random.Next(2, 4)),
            })]);
        }

        await CertifiedMembers.EnableUsersAsync(new Ctl(Old.Etcdctl, member.Host.ClientUrl));
        List<string> expected = await ListAllowedAsync(member);
        Assert.InRange(expected.Count, s_users * 10, s_users * 90);

        foreach (string program in (string[])[GoEtcd.All.Last(go => go.Version.Minor <= 5).Etcd, Programs.Etcd])
        {
            await SwitchAsync(member, program, MixedClusters.FlagsFor("3.5", program));
            Assert.Equal(expected, await ListAllowedAsync(member));
        }
    }

    [Fact]
    public async Task A_permission_with_an_empty_key_is_named_kept_out_of_the_log_and_removed_by_an_import()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Old.Etcd], "--bcrypt-cost=4");
        ClusterMember member = cluster.Members[0];
        await AddUserAsync(member, "app",
            [new Permission { RangeEnd = ByteString.CopyFrom(0), PermType = Permission.Types.Type.Readwrite }]);
        await CertifiedMembers.EnableUsersAsync(new Ctl(Old.Etcdctl, member.Host.ClientUrl));
        await member.Program!.StopAsync();
        Assert.Contains(Finding, (await Command.RunAsync(Programs.Etcdutl, ["check", member.DataDirectory])).Output);

        Ctl root = await SwitchAsync(member, Programs.Etcd, []);
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () => (await http.GetStringAsync($"{member.Host.ClientUrl}/version"))
            .Contains("\"etcdcluster\":\"3.7.", StringComparison.Ordinal), () => member.Program.Output);
        Assert.Contains(Finding, (await root.TryAsync("member", "status")).Output);

        // A member of an earlier release would apply the entry.
        using var side = new Side(member);
        await side.LogInAsync("app", "p");
        ulong before = await ReadIndexAsync();
        RpcException refusal = await Assert.ThrowsAsync<RpcException>(async () =>
            await side.Calls.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, side.As("app")));
        Assert.Equal((StatusCode.PermissionDenied, before), (refusal.StatusCode, await ReadIndexAsync()));

        string file = await root.RunAsync("auth", "export");
        Assert.Equal(0, (await root.TryWithInputAsync(file, "auth", "import", "-", "--dry-run", "--exit-code")).ExitCode);
        Assert.Contains("allows nothing",
            (await root.TryWithInputAsync(file.Replace("\"app\"", "\"copy\""), "auth", "import", "-", "--yes")).Error);
        string cleaned = file.Replace("""{"allow": "readwrite", "fromKey": ""}""", "");
        Assert.Contains("Made 1 change", (await root.TryWithInputAsync(cleaned, "auth", "import", "-", "--yes")).Output);
        Assert.DoesNotContain(Finding, (await root.TryAsync("member", "status")).Output);

        async Task<ulong> ReadIndexAsync() =>
            (await side.Calls.Maintenance.StatusAsync(new StatusRequest(), side.As("app"))).RaftIndex;
    }

    private static async Task<Ctl> SwitchAsync(ClusterMember member, string program, string[] flags)
    {
        if (!member.Program!.HasExited)
        {
            await member.Program.StopAsync();
        }

        member.Executable = program;
        member.ExtraArguments.AddRange(flags);
        member.Restart();
        Ctl root = Ctl.To(member) with { Options = ["--user=root:secret", .. SecretCluster.Timeouts] };
        await Eventually.HoldsAsync(async () => (await root.TryAsync("get", "k")).ExitCode == 0, () => member.Program.Output);
        return root;
    }

    private static async Task AddUserAsync(ClusterMember member, string name, Permission[] permissions)
    {
        using var calls = new Connection(member);
        await calls.Auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = "p" });
        await calls.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
        await calls.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        foreach (Permission permission in permissions)
        {
            await calls.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = name, Perm = permission });
        }
    }

    /// <summary>Lets each user read or delete 100 random ranges, and returns the requests that were allowed.</summary>
    private static async Task<List<string>> ListAllowedAsync(ClusterMember member)
    {
        using var side = new Side(member);
        var random = new Random(2);
        List<string> allowed = [];
        for (int number = 0; number < s_users; number++)
        {
            string user = $"u{number}";
            await side.LogInAsync(user, "p");
            for (int count = 0; count < 100; count++)
            {
                ByteString key = RandomBound(random) is { IsEmpty: false } bound ? bound : ByteString.CopyFrom(0);
                ByteString end = RandomBound(random);
                bool deletes = count % 10 == 0;
                try
                {
                    await (deletes
                        ? side.Calls.Kv.DeleteRangeAsync(new() { Key = key, RangeEnd = end }, side.As(user)).ResponseAsync
                        : (Task)side.Calls.Kv.RangeAsync(new() { Key = key, RangeEnd = end }, side.As(user)).ResponseAsync);
                    allowed.Add($"{user} {(deletes ? "deletes" : "reads")} [{key.ToStringUtf8()}, {end.ToStringUtf8()})");
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.PermissionDenied)
                {
                    // It is not listed.
                }
            }
        }

        return allowed;
    }

    private static ByteString RandomBound(Random random) => random.Next(12) switch
    {
        < 3 => ByteString.Empty,
        3 => ByteString.CopyFrom(0),
        _ => ByteString.CopyFrom((byte)('a' + random.Next(10))),
    };
}
