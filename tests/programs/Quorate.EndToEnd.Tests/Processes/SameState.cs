using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Compares the state of Quorate and Go members by querying each one separately.</summary>
public static class SameState
{
    /// <summary>
    /// Creates a role, a user, a lease and a key, so that the comparison of the members covers more than keys. Auth stays
    /// disabled.
    /// </summary>
    public static async Task MakeAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        DateTime deadline = Connection.Within(30);
        await connection.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "reader" }, deadline: deadline);
        await connection.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest
        {
            Name = "reader",
            Perm = new Permission { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("b") },
        }, deadline: deadline);
        await connection.Auth.UserAddAsync(new AuthUserAddRequest { Name = "alice", Password = "secret" }, deadline: deadline);
        await connection.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "alice", Role = "reader" },
            deadline: deadline);
        LeaseGrantResponse lease =
            await connection.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3600 }, deadline: deadline);
        await connection.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("leased"), Lease = lease.ID },
            deadline: deadline);
    }

    /// <summary>
    /// Raises a NOSPACE alarm for a made-up member ID, so that alarms are compared too, and waits until all members report the
    /// same state.
    /// </summary>
    public static async Task AssertAsync(TestCluster cluster)
    {
        ClusterMember[] members = [.. cluster.Members];
        using (var connection = new Connection(members[0]))
        {
            await connection.Maintenance.AlarmAsync(
                new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = 7, Alarm = AlarmType.Nospace },
                deadline: Connection.Within(30));
        }

        string[] told = [];
        await Eventually.HoldsAsync(async () =>
            {
                try
                {
                    told = await Task.WhenAll(members.Select(DescribeAsync));
                    return told.Distinct().Count() == 1;
                }
                catch (RpcException error)
                {
                    told = [error.Status.ToString()];
                    return false;
                }
            },
            () => $"the members differ:\n{string.Join("\n---\n", told)}");
        Assert.Contains("NOSPACE", told[0].ToUpperInvariant(), StringComparison.Ordinal);
        using var end = new Connection(members[^1]);
        await end.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = 7, Alarm = AlarmType.Nospace },
            deadline: Connection.Within(30));
    }

    private static async Task<string> DescribeAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        DateTime deadline = Connection.Within(10);
        var text = new StringBuilder();
        HashKVResponse hash = await connection.Maintenance.HashKVAsync(new HashKVRequest(), deadline: deadline);
        text.AppendLine($"revision {hash.Header.Revision}, compacted {hash.CompactRevision}, hash {hash.Hash}");
        AlarmResponse alarms = await connection.Maintenance.AlarmAsync(new AlarmRequest(), deadline: deadline);
        text.AppendLine($"alarms {string.Join(' ', alarms.Alarms.Select(alarm => $"{alarm.MemberID:x} {alarm.Alarm}").Order())}");
        LeaseLeasesResponse leases = await connection.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(), deadline: deadline);
        text.AppendLine($"leases {string.Join(' ', leases.Leases.Select(lease => lease.ID.ToString("x")).Order())}");
        MemberListResponse members = await connection.Cluster.MemberListAsync(new MemberListRequest(), deadline: deadline);
        text.AppendLine($"members {string.Join(' ', members.Members.OrderBy(each => each.ID))}");
        foreach (string user in (await connection.Auth.UserListAsync(new AuthUserListRequest(), deadline: deadline))
            .Users.Order())
        {
            AuthUserGetResponse details =
                await connection.Auth.UserGetAsync(new AuthUserGetRequest { Name = user }, deadline: deadline);
            text.AppendLine($"user {user} {details.Roles}");
        }

        foreach (string role in (await connection.Auth.RoleListAsync(new AuthRoleListRequest(), deadline: deadline))
            .Roles.Order())
        {
            AuthRoleGetResponse details =
                await connection.Auth.RoleGetAsync(new AuthRoleGetRequest { Role = role }, deadline: deadline);
            text.AppendLine($"role {role} {details.Perm}");
        }

        return text.ToString();
    }
}
