using Google.Protobuf;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Fuzzing.Engine;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Server.Api.Calls;
using Quorate.Storage.Bolt;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the requests in raft log entries: validates each request as the API does, and then applies it. An exception that is not
/// an etcd error would crash every member of a cluster, and would do so again at each restart.
/// </summary>
internal sealed class RequestTarget : Target
{
    private const int InputsOfOneStore = 200;
    private const int MaxOperations = 128;

    private readonly MemoryFiles _files = new();
    private Keyspace? _keyspace;
    private RequestApplier? _applier;
    private int _count;

    public override string Name => "request";

    public override IEnumerable<byte[]> Samples()
    {
        ByteString a = ByteString.CopyFromUtf8("a"), b = ByteString.CopyFromUtf8("b");
        var put = new PutRequest { Key = a, Value = b, PrevKv = true };
        var range = new RangeRequest
        {
            Key = a,
            RangeEnd = b,
            Limit = 2,
            Revision = 2,
            SortOrder = RangeRequest.Types.SortOrder.Descend
        };
        var delete = new DeleteRangeRequest { Key = a, RangeEnd = b, PrevKv = true };
        var txn = new TxnRequest
        {
            Compare = { new Compare { Key = a, Target = Compare.Types.CompareTarget.Version,
                Result = Compare.Types.CompareResult.Greater } },
            Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = range } },
            Failure = { new RequestOp { RequestDeleteRange = delete } },
        };
        txn.Success.Add(new RequestOp { RequestTxn = txn.Clone() });
        InternalRaftRequest[] requests =
        [
            new() { Put = put }, new() { Range = range }, new() { DeleteRange = delete }, new() { Txn = txn },
            new() { Compaction = new CompactionRequest { Revision = 2 } },
            new() { LeaseGrant = new LeaseGrantRequest { ID = 5, TTL = 100 } },
                new() { LeaseRevoke = new LeaseRevokeRequest { ID = 5 } },
            new() { Alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace,
                MemberID = 1 } },
            new() { AuthRoleAdd = new AuthRoleAddRequest { Name = "r" } },
            new() { AuthRoleGrantPermission = new AuthRoleGrantPermissionRequest { Name = "r",
                Perm = new Permission { Key = a, RangeEnd = b } } },
        ];
        return requests.Select(request => request.ToByteArray());
    }

    public override string Run(byte[] input)
    {
        if (_count++ % InputsOfOneStore == 0)
        {
            Begin();
        }

        try
        {
            InternalRaftRequest request = InternalRaftRequest.Parser.ParseFrom(input);
            if (request.AuthUserAdd is not null || request.AuthUserChangePassword is not null || request.AuthEnable is not null)
            {
                // Skip the requests that add a user, change a password or enable auth. Password hashing is slow, and auth is not
                // fuzzed here.
                return "";
            }

            Check(request);
            long before = _keyspace!.Revision;
            object? response = _applier!.Apply(request, isLocal: true);
            return $"{response?.GetType().Name} {_keyspace.Revision - before}";
        }
        catch (MemberFailedException error) when (error.Message.Contains("of a kind that this version does not know",
            StringComparison.Ordinal))
        {
            // This failure is allowed: only a newer server version, not a client, can write a log entry of an unknown kind.
            return error.Message;
        }
        catch (Exception error) when (error is InvalidProtocolBufferException or EtcdException or AuthException)
        {
            return error.Message;
        }
    }

    private static void Check(InternalRaftRequest request)
    {
        if (request.Put is { } put)
        {
            RequestValidation.Check(put);
        }

        if (request.Range is { } range)
        {
            RequestValidation.Check(range);
        }

        if (request.DeleteRange is { } delete)
        {
            RequestValidation.Check(delete);
        }

        if (request.Txn is { } txn)
        {
            RequestValidation.Check(txn, MaxOperations);
        }
    }

    private void Begin()
    {
        _files.Clear();
        Backend backend = Backend.Open(_files, "db", new BoltOptions { InitialMapSize = 1 << 20, GrowthStep = 1 << 14 });
        var lessor = new Lessor(backend, TimeProvider.System, 1);
        _keyspace = new Keyspace(backend, lessor);
        var auth = new AuthStore(backend, new AuthOptions("simple", TimeSpan.FromSeconds(300), 4), TimeProvider.System);
        _applier = new RequestApplier(backend, _keyspace, lessor, auth, new AlarmStore(backend), new ClusterStore(1, backend, 1),
            new MemberLogger(null))
        {
            OwnVersion = new Version(3, 7),
        };
    }
}
