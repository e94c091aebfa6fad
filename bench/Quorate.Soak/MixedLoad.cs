using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;

namespace Quorate.Soak;

/// <summary>
/// Puts, reads, transactions, deletes, leases and watches at a steady rate, a compaction every 10 s and a defragmentation every
/// minute.
/// </summary>
internal sealed class MixedLoad(string address, int rate) : IAsyncDisposable
{
    private const int Workers = 8;
    private const int Keys = 20_000;
    private const int MaxValue = 2048;

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address,
        new GrpcChannelOptions { MaxReceiveMessageSize = null });
    private readonly CancellationTokenSource _ending = new();
    private readonly ConcurrentQueue<double> _latencies = new();
    private readonly ConcurrentDictionary<string, int> _errors = new();
    private readonly List<Task> _tasks = [];
    private int _told;

    public IReadOnlyDictionary<string, int> Errors => _errors;

    public async Task StartAsync()
    {
        var keys = new KV.KVClient(_channel);
        await keys.RangeAsync(new RangeRequest { Key = Key(0) },
            new CallOptions(deadline: DateTime.UtcNow.AddMinutes(1)).WithWaitForReady());
        for (int worker = 0; worker < Workers; worker++)
        {
            int seed = worker;
            _tasks.Add(Task.Run(() => WorkAsync(keys, new Random(seed))));
        }

        _tasks.Add(Task.Run(WatchAsync));
        _tasks.Add(EveryAsync(TimeSpan.FromSeconds(10), async () =>
        {
            long revision = (await keys.RangeAsync(new RangeRequest { Key = Key(0) })).Header.Revision;
            await keys.CompactAsync(new CompactionRequest { Revision = revision });
        }));
        _tasks.Add(EveryAsync(TimeSpan.FromMinutes(1), async () =>
            await new Maintenance.MaintenanceClient(_channel).DefragmentAsync(new DefragmentRequest())));
    }

    public async Task<Sample> MeasureAsync(TimeSpan elapsed, double residentMiB)
    {
        const double MiB = 1024 * 1024;
        StatusResponse status = await new Maintenance.MaintenanceClient(_channel).StatusAsync(new StatusRequest());
        var latencies = new List<double>();
        while (_latencies.TryDequeue(out double latency))
        {
            latencies.Add(latency);
        }

        latencies.Sort();
        int errors = _errors.Values.Sum(), before = _told;
        _told = errors;
        return new Sample(elapsed.TotalMinutes, residentMiB, status.DbSize / MiB, status.DbSizeInUse / MiB, latencies.Count,
            latencies.Count == 0 ? 0 : latencies[latencies.Count * 99 / 100], errors - before);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_tasks);
        _channel.Dispose();
        _ending.Dispose();
    }

    private async Task WorkAsync(KV.KVClient keys, Random random)
    {
        var leases = new Lease.LeaseClient(_channel);
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds((double)Workers / rate));
        while (!_ending.IsCancellationRequested)
        {
            long start = Stopwatch.GetTimestamp();
            await RecordAsync(() => CallAsync(keys, leases, random));
            _latencies.Enqueue(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            try
            {
                await pace.WaitForNextTickAsync(_ending.Token);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private static async Task CallAsync(KV.KVClient keys, Lease.LeaseClient leases, Random random)
    {
        ByteString key = Key(random.Next(Keys));
        var put = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[random.Next(MaxValue)]) };
        switch (random.Next(20))
        {
            case < 8:
                await keys.PutAsync(put);
                break;
            case < 14:
                await keys.RangeAsync(new RangeRequest { Key = key, RangeEnd = Key(Keys), Limit = random.Next(1, 200) });
                break;
            case < 16:
                var txn = new TxnRequest();
                txn.Compare.Add(new Compare { Key = key, Target = Compare.Types.CompareTarget.Version, Version = 0 });
                txn.Success.Add(new RequestOp { RequestPut = put });
                txn.Failure.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } });
                await keys.TxnAsync(txn);
                break;
            case < 18:
                await keys.DeleteRangeAsync(new DeleteRangeRequest { Key = key });
                break;
            default:
                // It runs out by itself, and takes the key with it.
                put.Lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = random.Next(2, 30) })).ID;
                await keys.PutAsync(put);
                break;
        }
    }

    /// <summary>Ends a stream of watches after some events, and opens the next.</summary>
    private async Task WatchAsync()
    {
        const int Events = 5000;
        while (!_ending.IsCancellationRequested)
        {
            await RecordAsync(async () =>
            {
                using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream =
                    new Watch.WatchClient(_channel).Watch(cancellationToken: _ending.Token);
                var create = new WatchCreateRequest { Key = Key(0), RangeEnd = Key(Keys), PrevKv = true };
                await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
                for (int seen = 0; seen < Events && await stream.ResponseStream.MoveNext(_ending.Token);)
                {
                    seen += stream.ResponseStream.Current.Events.Count;
                }
            });
        }
    }

    private async Task EveryAsync(TimeSpan interval, Func<Task> call)
    {
        try
        {
            using var timer = new PeriodicTimer(interval);
            while (await timer.WaitForNextTickAsync(_ending.Token))
            {
                await RecordAsync(call);
            }
        }
        catch (OperationCanceledException)
        {
            // The load ends.
        }
    }

    private async Task RecordAsync(Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            if (!_ending.IsCancellationRequested)
            {
                string text = error is RpcException rpc ? $"{(int)rpc.StatusCode} {rpc.Status.Detail}" : error.Message;
                _errors.AddOrUpdate(text, 1, (_, count) => count + 1);
            }
        }
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"soak/{number:000000}");
}
