using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Histories;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Clients;

/// <summary>Sends random puts, deletions, transactions and reads, one at a time, and records each response.</summary>
internal sealed class KeyClient(ClusterOfMachines cluster, int number, Random random)
{
    private readonly Caller _caller = new(cluster, random);
    private int _values;

    public async Task RunAsync()
    {
        while (!cluster.IsEnding)
        {
            await _caller.Sleep(TimeSpan.FromMilliseconds(random.Next(1, 60)));
            if (_caller.Pick() is { } member)
            {
                await CallAsync(member);
            }
        }
    }

    public Task CallAsync(Member member) => CallAsync(member, (OperationKind)random.Next(7));

    /// <summary>Sends one put to the given member. Returns whether it succeeded.</summary>
    public Task<bool> WriteAsync(Member member) => CallAsync(member, OperationKind.Put);

    private async Task<bool> CallAsync(Member member, OperationKind kind)
    {
        Operation operation = Draw(member, kind);
        cluster.Operations.Add(operation);
        try
        {
            await DoAsync(member, operation);
            operation.Answered = cluster.Scheduler.Now;
            cluster.Answered++;
            cluster.AnsweredByLearners += member.IsLearner ? 1 : 0;
            return true;
        }
        catch (Exception error) when (Caller.IsExpected(error))
        {
            operation.IsRefused = Caller.IsRefusal(error);
            cluster.Unanswered++;
            return false;
        }
    }

    private Operation Draw(Member member, OperationKind kind)
    {
        kind = random.Next(3) == 0 ? OperationKind.Put : kind;
        string key = $"k{random.Next(cluster.Settings.Keys)}";
        bool isConditional = kind is OperationKind.PutIfUnchanged or OperationKind.Transaction;
        return new Operation
        {
            Client = number,
            Kind = kind,
            Key = key,
            SecondKey = kind == OperationKind.Transaction ? $"{key}-second" : null,
            Value = isConditional || kind == OperationKind.Put ? $"c{number}-{_values++}" : null,
            ExpectedRevision = isConditional ? cluster.LastSeen(key, random) : 0,
            AtRevision = Math.Max(1, member.Keyspace.Revision - random.Next(1, 40)),
            Begun = cluster.Scheduler.Now,
        };
    }

    private async Task DoAsync(Member member, Operation operation)
    {
        ByteString key = ByteString.CopyFromUtf8(operation.Key);
        switch (operation.Kind)
        {
            case OperationKind.Put:
                PutResponse put = await _caller.Propose<PutResponse>(member, new InternalRaftRequest { Put = Put(operation) });
                operation.Revision = put.Header.Revision;
                cluster.Saw(operation.Key, put.Header.Revision);
                break;
            case OperationKind.PutIfUnchanged or OperationKind.Transaction:
                TxnResponse txn = await _caller.Propose<TxnResponse>(member, new InternalRaftRequest { Txn = Txn(operation) });
                (operation.Revision, operation.HasChanged) = (txn.Header.Revision, txn.Succeeded);
                break;
            case OperationKind.Delete:
                DeleteRangeResponse deleted = await _caller.Propose<DeleteRangeResponse>(member,
                    new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = key } });
                (operation.Revision, operation.HasChanged) = (deleted.Header.Revision, deleted.Deleted > 0);
                break;
            default:
                await ReadAsync(member, operation, key);
                break;
        }
    }

    private async Task ReadAsync(Member member, Operation operation, ByteString key)
    {
        RangeResponse read = await _caller.Read(member, new RangeRequest
        {
            Key = key,
            Serializable = operation.Kind != OperationKind.Read,
            Revision = operation.Kind == OperationKind.ReadInThePast ? operation.AtRevision : 0,
        });
        operation.Revision = read.Header.Revision;
        operation.Value = read.Kvs.Count == 0 ? null : read.Kvs[0].Value.ToStringUtf8();
        operation.ModRevision = read.Kvs.Count == 0 ? 0 : read.Kvs[0].ModRevision;
        if (operation.Kind != OperationKind.ReadInThePast)
        {
            cluster.Saw(operation.Key, operation.ModRevision);
        }
    }

    private static PutRequest Put(Operation operation) => new()
    {
        Key = ByteString.CopyFromUtf8(operation.Key),
        Value = ByteString.CopyFromUtf8(operation.Value!),
    };

    private static TxnRequest Txn(Operation operation)
    {
        var txn = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = ByteString.CopyFromUtf8(operation.Key),
                    Target = Compare.Types.CompareTarget.Mod,
                    Result = Compare.Types.CompareResult.Equal,
                    ModRevision = operation.ExpectedRevision,
                },
            },
            Success = { new RequestOp { RequestPut = Put(operation) } },
        };
        if (operation.SecondKey is { } second)
        {
            // The transaction reads an old revision between its two puts. If that revision is compacted, neither put may take
            // effect.
            txn.Success.Add(new RequestOp
            {
                RequestRange = new RangeRequest { Key = ByteString.CopyFromUtf8(operation.Key), Revision = operation.AtRevision },
            });
            txn.Success.Add(new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8(second),
                    Value = ByteString.CopyFromUtf8(operation.SecondValue!)
                },
            });
        }

        return txn;
    }
}
