using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Soak;

/// <summary>
/// Puts, reads, transactions, deletes, leases and watches at a steady rate, a compaction every 10 s and a defragmentation every
/// minute. The calls are spread over the members.
/// </summary>
internal sealed class MixedLoad(Server[] servers, int rate, bool churns) : IAsyncDisposable
{
    private const int Workers = 8;
    private const int RequestsPerVisitor = 30;
    private const int MaxValue = 2048;

    /// <summary>The live heap is judged strictly, so the number of keys must settle early even at a low rate.</summary>
    private readonly int _keys = churns ? 2000 : 20_000;
    private readonly Connection[] _members = [.. servers.Select(server => new Connection(server.Address))];
    private readonly CancellationTokenSource _ending = new();
    private readonly ConcurrentQueue<double> _latencies = new();
    private readonly ConcurrentDictionary<string, int> _errors = new();
    private readonly List<Task> _tasks = [];
    private Churn? _churn;
    private int _told;

    public IReadOnlyDictionary<string, int> Errors => _errors;

    public int Visits => _churn?.Visits ?? 0;

    private Connection AnyMember => _members[Random.Shared.Next(_members.Length)];

    public async Task StartAsync()
    {
        foreach (Connection member in _members)
        {
            await member.Keys.RangeAsync(new RangeRequest { Key = Key(0) },
                new CallOptions(deadline: DateTime.UtcNow.AddMinutes(1)).WithWaitForReady());
        }

        if (churns)
        {
            _churn = new Churn(_members);
            await _churn.EnableAuthenticationAsync();
            _tasks.Add(EveryAsync(TimeSpan.FromSeconds((double)RequestsPerVisitor / rate), _churn.VisitAsync));

            // A token may not survive a stall.
            _tasks.AddRange(_members.Select(member => EveryAsync(TimeSpan.FromSeconds(10), () => member.LogInAsync(Churn.Root))));
        }

        for (int worker = 0; worker < Workers; worker++)
        {
            int seed = worker;
            _tasks.Add(Task.Run(() => WorkAsync(_members[seed % _members.Length], new Random(seed))));
        }

        _tasks.Add(EveryAsync(TimeSpan.FromSeconds(1), WatchAsync));
        _tasks.Add(EveryAsync(TimeSpan.FromSeconds(10), async () =>
        {
            long revision = (await AnyMember.Keys.RangeAsync(new RangeRequest { Key = Key(0) })).Header.Revision;
            await AnyMember.Keys.CompactAsync(new CompactionRequest { Revision = revision });
        }));
        _tasks.Add(EveryAsync(TimeSpan.FromMinutes(1), async () =>
            await AnyMember.Maintenance.DefragmentAsync(new DefragmentRequest())));
    }

    /// <summary>Returns null, and counts an error, if a member does not answer.</summary>
    public async Task<Sample?> TryMeasureAsync(TimeSpan elapsed)
    {
        Sample? sample = null;
        await RecordAsync(async () => sample = await MeasureAsync(elapsed));
        return sample;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_tasks);
        Array.ForEach(_members, member => member.Dispose());
        _ending.Dispose();
    }

    private async Task<Sample> MeasureAsync(TimeSpan elapsed)
    {
        Dictionary<string, double>[] memory = await Task.WhenAll(servers.Select(server => server.MeasureAsync(withHeap: churns)));
        StatusResponse status = await _members[0].Maintenance.StatusAsync(new StatusRequest());
        var latencies = new List<double>();
        while (_latencies.TryDequeue(out double latency))
        {
            latencies.Add(latency);
        }

        latencies.Sort();
        int errors = _errors.Values.Sum(), before = _told;
        _told = errors;
        return new Sample(elapsed.TotalMinutes, memory, status.DbSize / Sample.MiB, status.DbSizeInUse / Sample.MiB,
            latencies.Count, latencies.Count == 0 ? 0 : latencies[latencies.Count * 99 / 100], errors - before, status.RaftTerm);
    }

    private async Task WorkAsync(Connection member, Random random)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds((double)Workers / rate));
        while (!_ending.IsCancellationRequested)
        {
            long start = Stopwatch.GetTimestamp();
            await RecordAsync(() => CallAsync(member.Keys, member.Leases, random));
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

    private async Task CallAsync(KV.KVClient keys, Lease.LeaseClient leases, Random random)
    {
        ByteString key = Key(random.Next(_keys));
        var put = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[random.Next(MaxValue)]) };
        switch (random.Next(20))
        {
            case < 8:
                await keys.PutAsync(put);
                break;
            case < 14:
                await keys.RangeAsync(new RangeRequest { Key = key, RangeEnd = Key(_keys), Limit = random.Next(1, 200) });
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

    /// <summary>Watches all keys for some events, or until a compaction overtakes the watch.</summary>
    private async Task WatchAsync()
    {
        const int Events = 5000;
        using var stream = AnyMember.Watches.Watch(cancellationToken: _ending.Token);
        var create = new WatchCreateRequest { Key = Key(0), RangeEnd = Key(_keys), PrevKv = true };
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        for (int seen = 0; seen < Events && await stream.ResponseStream.MoveNext() && !stream.ResponseStream.Current.Canceled;)
        {
            seen += stream.ResponseStream.Current.Events.Count;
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
        catch (Exception error) when (error is RpcException or OperationCanceledException or IOException or HttpRequestException
            or InvalidOperationException)
        {
            if (!_ending.IsCancellationRequested)
            {
                string text = error is RpcException rpc ? $"{rpc.StatusCode} {rpc.Status.Detail}" : error.Message;
                _errors.AddOrUpdate(text, 1, (_, count) => count + 1);
            }
        }
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"soak/{number:000000}");
}
