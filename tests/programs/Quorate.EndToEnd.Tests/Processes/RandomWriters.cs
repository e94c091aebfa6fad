using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Clients that make random changes to a few keys, through all members in turn, and record each acknowledged put with its
/// revision.
/// </summary>
public sealed class RandomWriters : IAsyncDisposable
{
    private const int Keys = 40;

    private readonly CancellationTokenSource _stop = new();
    private readonly IReadOnlyList<ClusterMember> _members;
    private readonly Task[] _writers;
    private int _answered;

    public RandomWriters(IReadOnlyList<ClusterMember> members, int seed, int writers = 4)
    {
        _members = members;
        _writers = [.. Enumerable.Range(0, writers)
            .Select(number => Task.Run(() => WriteAsync(number, new Random(seed + number))))];
    }

    /// <summary>Acknowledged puts.</summary>
    public ConcurrentBag<(long Revision, ByteString Key, ByteString Value)> Acknowledged { get; } = [];

    /// <summary>Waits until the writers have received the given number of further responses.</summary>
    public async Task MoreAsync(int count)
    {
        int target = Volatile.Read(ref _answered) + count;
        await Eventually.HoldsAsync(() => Task.FromResult(Volatile.Read(ref _answered) >= target),
            () => $"{Volatile.Read(ref _answered)} of {target} calls answered");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
    }

    private async Task WriteAsync(int writer, Random random)
    {
        using var connections = new Connections();
        long lease = 0;
        for (int number = 0; !_stop.IsCancellationRequested; number++)
        {
            Connection connection = connections.To(_members[(writer + number) % _members.Count]);
            var value = ByteString.CopyFromUtf8($"{writer}/{number} {new string('x', random.Next(300))}");
            PutRequest[] puts = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => random.Next(Keys)).Distinct()
                .Select(key => new PutRequest { Key = KeyOf(key), Value = value, Lease = random.Next(4) == 0 ? lease : 0 })];
            try
            {
                if (lease == 0)
                {
                    lease = (await connection.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3600 + writer },
                        deadline: Connection.Within(3))).ID;
                }

                await ChangeAsync(connection.Kv, random, puts);
                Interlocked.Increment(ref _answered);
                await Task.Delay(TestSize.Of(usual: 10, full: 0));
            }
            catch (RpcException)
            {
                // The write may or may not have taken effect. The test finds out later, from the revision history of the keys.
                await Task.Delay(5);
            }
        }
    }

    private async Task ChangeAsync(KV.KVClient kv, Random random, PutRequest[] puts)
    {
        if (random.Next(10) == 0)
        {
            int first = random.Next(Keys);
            await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = KeyOf(first), RangeEnd = KeyOf(first + 3) },
                deadline: Connection.Within(3));
            return;
        }

        var request = new TxnRequest();
        request.Success.AddRange(puts.Select(put => new RequestOp { RequestPut = put }));
        TxnResponse response = await kv.TxnAsync(request, deadline: Connection.Within(3));
        foreach (PutRequest put in puts)
        {
            Acknowledged.Add((response.Header.Revision, put.Key, put.Value));
        }
    }

    private static ByteString KeyOf(int number) => ByteString.CopyFromUtf8($"key{number:D3}");
}
