using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Clients that write, delete and read a few keys, each through one member, and record the responses, so that the history can
/// be checked for linearizability.
/// </summary>
public sealed class RecordedClients : IAsyncDisposable
{
    private const string Prefix = "recorded/";
    private const int Keys = 5;

    private readonly CancellationTokenSource _stop = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Operation> _operations = new();
    private readonly Func<IReadOnlyList<ClusterMember>> _members;
    private readonly Task[] _clients;
    private readonly string _prefix;
    private readonly int _pause;
    private int _answered;

    /// <param name="members">Returns the current members; called for every request.</param>
    /// <param name="pause">Milliseconds between a client's calls, which leave processor time for the members.</param>
    public RecordedClients(Func<IReadOnlyList<ClusterMember>> members, int clients = 6, string prefix = Prefix,
        int? pause = null)
    {
        _pause = pause ?? TestSize.Of(usual: 20, full: 3);
        _prefix = prefix;
        _members = members;
        _clients = [.. Enumerable.Range(0, clients).Select(number => Task.Run(() => RunAsync(number)))];
    }

    /// <summary>Waits until the clients have received <c>count</c> more responses.</summary>
    public async Task MoreAsync(int count)
    {
        int target = Volatile.Read(ref _answered) + count;
        await Eventually.HoldsAsync(() => Task.FromResult(Volatile.Read(ref _answered) >= target),
            () => $"{Volatile.Read(ref _answered)} of {target} calls answered");
    }

    /// <summary>
    /// Stops the clients, and checks the responses that they received against the revision history of the keys on the given
    /// member.
    /// </summary>
    public async Task AssertLinearizableAsync(ClusterMember member)
    {
        await DisposeAsync();
        int count = AssertExplainedBy(await ChangesAsync(member));
        TestContext.Current.TestOutputHelper?.WriteLine($"{count} operations of {_clients.Length} clients are linearizable");
    }

    /// <summary>
    /// Asserts that every recorded response is consistent with the given history of key changes, and returns the number of
    /// operations checked. The clients must have stopped.
    /// </summary>
    internal int AssertExplainedBy(IReadOnlyList<StoredChange> changes)
    {
        Operation[] operations = [.. _operations.OrderBy(operation => operation.Begun)];
        IReadOnlyList<string> faults = HistoryChecker.Check(operations, changes);
        Assert.True(faults.Count == 0,
            $"{faults.Count} faults in {operations.Length} operations:\n{string.Join('\n', faults.Take(20))}");
        return operations.Length;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_clients);
    }

    /// <summary>
    /// Reads all changes of the clients' keys with a watch from revision 1. First puts a marker key, whose event shows that the
    /// watch has delivered everything.
    /// </summary>
    private static async Task<List<StoredChange>> ChangesAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        PutResponse mark = await connection.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8($"{Prefix}~") },
            deadline: Connection.Within(20));
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            connection.Watches.Watch(deadline: Connection.Within(60));
        await watch.RequestStream.WriteAsync(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = ByteString.CopyFromUtf8(Prefix),
                RangeEnd = ByteString.CopyFromUtf8("recorded0"),
                StartRevision = 1,
            },
        });
        var changes = new List<StoredChange>();
        while (await watch.ResponseStream.MoveNext(default))
        {
            Assert.False(watch.ResponseStream.Current.Canceled, watch.ResponseStream.Current.CancelReason);
            foreach (Event change in watch.ResponseStream.Current.Events)
            {
                if (change.Kv.ModRevision == mark.Header.Revision)
                {
                    return changes;
                }

                string? value = change.Type == Event.Types.EventType.Delete ? null : change.Kv.Value.ToStringUtf8();
                changes.Add(new StoredChange(change.Kv.ModRevision, change.Kv.Key.ToStringUtf8(), value));
            }
        }

        throw new InvalidOperationException("the watch ended before its mark");
    }

    private async Task RunAsync(int client)
    {
        using var connections = new Connections();
        var random = new Random(client);
        var seen = new Dictionary<string, long>();
        for (int number = 0; !_stop.IsCancellationRequested; number++)
        {
            OperationKind kind = random.Next(10) switch
            {
                < 3 => OperationKind.Put,
                < 5 => OperationKind.PutIfUnchanged,
                5 => OperationKind.Delete,
                _ => OperationKind.Read,
            };
            string key = $"{_prefix}{random.Next(Keys)}";
            var operation = new Operation
            {
                Client = client,
                Kind = kind,
                Key = key,
                Value = kind is OperationKind.Put or OperationKind.PutIfUnchanged ? $"{client}/{number}" : null,
                ExpectedRevision = seen.GetValueOrDefault(key),
                Begun = _clock.Elapsed,
            };
            try
            {
                IReadOnlyList<ClusterMember> members = _members();
                await CallAsync(connections.To(members[client % members.Count]).Kv, operation);
                operation.Answered = _clock.Elapsed;
                seen[key] = operation.ModRevision;
                Interlocked.Increment(ref _answered);
            }
            catch (RpcException)
            {
                // The request may or may not have taken effect, so it is recorded with an unknown outcome.
            }

            _operations.Enqueue(operation);
            await Task.Delay(_pause);
        }
    }

    private static async Task CallAsync(KV.KVClient kv, Operation operation)
    {
        ByteString key = ByteString.CopyFromUtf8(operation.Key);
        DateTime deadline = Connection.Within(3);
        switch (operation.Kind)
        {
            case OperationKind.Put:
                PutResponse put = await kv.PutAsync(
                    new PutRequest { Key = key, Value = ByteString.CopyFromUtf8(operation.Value!) }, deadline: deadline);
                operation.Revision = operation.ModRevision = put.Header.Revision;
                break;
            case OperationKind.PutIfUnchanged:
                TxnResponse txn = await kv.TxnAsync(PutIfUnchanged(key, operation), deadline: deadline);
                operation.HasChanged = txn.Succeeded;
                operation.Revision = txn.Header.Revision;
                operation.ModRevision = txn.Succeeded ? txn.Header.Revision
                    : txn.Responses[0].ResponseRange.Kvs.Select(pair => pair.ModRevision).SingleOrDefault();
                break;
            case OperationKind.Delete:
                DeleteRangeResponse delete = await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = key }, deadline: deadline);
                operation.HasChanged = delete.Deleted > 0;
                operation.Revision = delete.Header.Revision;
                break;
            default:
                RangeResponse range = await kv.RangeAsync(new RangeRequest { Key = key }, deadline: deadline);
                operation.Revision = range.Header.Revision;
                operation.Value = range.Kvs.Select(pair => pair.Value.ToStringUtf8()).SingleOrDefault();
                operation.ModRevision = range.Kvs.Select(pair => pair.ModRevision).SingleOrDefault();
                break;
        }
    }

    private static TxnRequest PutIfUnchanged(ByteString key, Operation operation)
    {
        var txn = new TxnRequest();
        var put = new PutRequest { Key = key, Value = ByteString.CopyFromUtf8(operation.Value!) };
        long expected = operation.ExpectedRevision;
        txn.Compare.Add(new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, ModRevision = expected });
        txn.Success.Add(new RequestOp { RequestPut = put });
        txn.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        return txn;
    }
}
