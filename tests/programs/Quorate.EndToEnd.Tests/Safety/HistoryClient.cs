using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Sends random requests to random members, and records the responses for the linearizability check. It connects from inside each
/// member's network namespace, so that it reaches the member even during a network partition.
/// </summary>
internal sealed class HistoryClient : IAsyncDisposable
{
    private const int Keys = 10;

    private static readonly long s_start = Stopwatch.GetTimestamp();

    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<string, long> _seen = [];
    private readonly int _number;
    private readonly Random _random;
    private readonly Task _run;

    public HistoryClient(TestCluster cluster, int number, int seed)
    {
        _number = number;
        _random = new Random(seed + number);
        _run = Task.Run(() => RunAsync([.. cluster.Members]));
    }

    /// <summary>The recorded operations. Read them only after disposing the client.</summary>
    public List<Operation> Operations { get; } = [];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _run;
    }

    private async Task RunAsync(ClusterMember[] members)
    {
        Connection[] connections = [.. members.Select(member => new Connection(member))];
        while (!_stop.IsCancellationRequested)
        {
            Operation operation = Draw();
            Operations.Add(operation);
            try
            {
                await DoAsync(connections[_random.Next(connections.Length)].Kv, operation);
                operation.Answered = Stopwatch.GetElapsedTime(s_start);
            }
            catch (RpcException)
            {
                // The outcome is unknown, so the operation is recorded without a response.
            }

            await Task.Delay(_random.Next(1, 40));
        }

        foreach (Connection connection in connections)
        {
            connection.Dispose();
        }
    }

    private Operation Draw()
    {
        var kind = (OperationKind)_random.Next(5);
        string key = $"k{_random.Next(Keys)}";
        return new Operation
        {
            Client = _number,
            Kind = kind,
            Key = key,
            Value = kind is OperationKind.Put or OperationKind.PutIfUnchanged ? $"c{_number}-{Operations.Count}" : null,
            ExpectedRevision = kind == OperationKind.PutIfUnchanged ? _seen.GetValueOrDefault(key) : 0,
            Begun = Stopwatch.GetElapsedTime(s_start),
        };
    }

    private async Task DoAsync(KV.KVClient kv, Operation operation)
    {
        ByteString key = ByteString.CopyFromUtf8(operation.Key);
        DateTime deadline = Connection.Within(3);
        switch (operation.Kind)
        {
            case OperationKind.Put:
                PutResponse put = await kv.PutAsync(Put(operation), deadline: deadline);
                _seen[operation.Key] = operation.Revision = put.Header.Revision;
                break;
            case OperationKind.PutIfUnchanged:
                var compare = new Compare
                {
                    Key = key,
                    Target = Compare.Types.CompareTarget.Mod,
                    Result = Compare.Types.CompareResult.Equal,
                    ModRevision = operation.ExpectedRevision,
                };
                TxnResponse txn = await kv.TxnAsync(
                    new TxnRequest { Compare = { compare }, Success = { new RequestOp { RequestPut = Put(operation) } } },
                        deadline: deadline);
                (operation.Revision, operation.HasChanged) = (txn.Header.Revision, txn.Succeeded);
                break;
            case OperationKind.Delete:
                DeleteRangeResponse deleted = await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = key }, deadline: deadline);
                (operation.Revision, operation.HasChanged) = (deleted.Header.Revision, deleted.Deleted > 0);
                break;
            default:
                RangeResponse read = await kv.RangeAsync(
                    new RangeRequest { Key = key, Serializable = operation.Kind == OperationKind.SerializableRead },
                        deadline: deadline);
                operation.Revision = read.Header.Revision;
                operation.Value = read.Kvs.Count == 0 ? null : read.Kvs[0].Value.ToStringUtf8();
                _seen[operation.Key] = operation.ModRevision = read.Kvs.Count == 0 ? 0 : read.Kvs[0].ModRevision;
                break;
        }
    }

    private static PutRequest Put(Operation operation) =>
        new() { Key = ByteString.CopyFromUtf8(operation.Key), Value = ByteString.CopyFromUtf8(operation.Value!) };
}
