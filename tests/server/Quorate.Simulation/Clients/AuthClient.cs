using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Changes users, roles and permissions, enables and disables auth, and writes as a user with limited permissions. All members
/// must make the same authorization decision for each log entry.
/// </summary>
internal sealed class AuthClient(ClusterOfMachines cluster, Random random)
{
    private const string Guest = "guest";
    private const string Role = "writers";

    private readonly Caller _caller = new(cluster, random);

    /// <summary>
    /// The requests that this client sends first, to create two users and enable auth. Each number selects a switch case in
    /// <see cref="Draw"/>.
    /// </summary>
    private readonly Queue<int> _setup = new([0, 1, 2, 3, 4, 5, 6, 6, 6, 9]);
    private int _writes;

    public async Task RunAsync()
    {
        while (!cluster.IsEnding)
        {
            await _caller.Sleep(TimeSpan.FromMilliseconds(random.Next(20, 600)));
            if (_caller.Pick() is { } member)
            {
                try
                {
                    await (_setup.Count == 0 && random.Next(4) > 0
                        ? WriteAsync(member) : _caller.Propose<IMessage>(member, Draw()));
                }
                catch (Exception error) when (Caller.IsExpected(error))
                {
                    cluster.Unanswered++;
                }
            }
        }
    }

    private async Task WriteAsync(Member member)
    {
        PutRequest put = PutOf($"guest/{random.Next(4)}");
        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = put } } };
        var request = new InternalRaftRequest { Txn = txn };
        switch (random.Next(6))
        {
            case 0:
                put.PrevKv = true;
                break;
            case 1:
                var nested = new TxnRequest { Success = { new RequestOp { RequestPut = PutOf("guest/forbidden") } } };
                txn.Success.Add(new RequestOp { RequestTxn = nested });
                break;
            case 2:
                put.Lease = await GrantLeaseAsync(member);
                break;
            case 3:
                request = new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = await GrantLeaseAsync(member) } };
                break;
            default:
                request = new InternalRaftRequest { Put = put };
                break;
        }

        // Send the request to a random member, which may not yet have applied the put that attached a key to the lease.
        await _caller.Propose<IMessage>(_caller.Pick() ?? member, request, Guest);
    }

    /// <summary>
    /// As root, grants a lease with a short TTL and attaches a key to it. The non-root user "guest" might lack write permission
    /// for that key.
    /// </summary>
    private async Task<long> GrantLeaseAsync(Member member)
    {
        PutRequest put = PutOf($"guest/{random.Next(8)}");
        put.Lease = (1L << 40) + _writes;
        var grant = new LeaseGrantRequest { ID = put.Lease, TTL = 3 };
        await _caller.Propose<IMessage>(member, new InternalRaftRequest { LeaseGrant = grant });
        await _caller.Propose<IMessage>(member, new InternalRaftRequest { Put = put });
        return put.Lease;
    }

    private PutRequest PutOf(string key) =>
        new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8($"guest-{_writes++}") };

    private InternalRaftRequest Draw()
    {
        var key = ByteString.CopyFromUtf8($"guest/{random.Next(4)}");
        return (_setup.TryDequeue(out int next) ? next : random.Next(11)) switch
        {
            0 => new InternalRaftRequest
            {
                AuthUserAdd = new AuthUserAddRequest
                {
                    Name = "root",
                    Options = new UserAddOptions { NoPassword = true }
                }
            },
            1 => new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = "root" } },
            2 => new InternalRaftRequest { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = "root", Role = "root" } },
            3 => new InternalRaftRequest
            {
                AuthUserAdd = new AuthUserAddRequest
                {
                    Name = Guest,
                    Options = new UserAddOptions { NoPassword = true }
                }
            },
            4 => new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = Role } },
            5 => new InternalRaftRequest { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = Guest, Role = Role } },
            6 => new InternalRaftRequest
            {
                AuthRoleGrantPermission = new AuthRoleGrantPermissionRequest
                {
                    Name = Role,
                    Perm = new Permission { Key = key, PermType = Permission.Types.Type.Write },
                },
            },
            7 => new InternalRaftRequest
            {
                AuthRoleRevokePermission =
                new AuthRoleRevokePermissionRequest { Role = Role, Key = key }
            },
            8 => new InternalRaftRequest { AuthUserDelete = new AuthUserDeleteRequest { Name = Guest } },
            9 => new InternalRaftRequest { AuthEnable = new AuthEnableRequest() },
            _ => new InternalRaftRequest { AuthDisable = new AuthDisableRequest() },
        };
    }
}
