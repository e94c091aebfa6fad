using System.Collections.Concurrent;
using System.Diagnostics;
using Quorate.Client;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>
/// An application with a profile. It writes and reads at each member, on a long-lived connection and on a new one for each
/// write, and watches its keys. Each writer knows only one member, so that failover cannot hide a refused connection.
/// </summary>
internal sealed class ProfileLoad(string profile, string[] endpoints) : IAsyncDisposable
{
    public const string Prefix = "/app/";

    private readonly ConcurrentDictionary<string, long> _acknowledged = new();
    private readonly ConcurrentDictionary<string, long> _watched = new();
    private readonly int[] _rounds = new int[endpoints.Length * 2];
    private CancellationTokenSource _stop = new();
    private Task[] _tasks = [];

    /// <summary>The key and the revision of each acknowledged put. A key is also its own value.</summary>
    public IReadOnlyDictionary<string, long> Acknowledged => _acknowledged;

    public ConcurrentQueue<(EtcdException Error, TimeSpan Duration)> Failures { get; } = new();

    private EtcdClientOptions Options => SecretCluster.OptionsFor(profile);

    public void Start()
    {
        _stop = new CancellationTokenSource();
        _tasks = [Task.Run(WatchAsync), .. _rounds.Select((_, writer) => Task.Run(() => WriteAsync(writer)))];
    }

    /// <summary>Waits until each writer has begun and completed another write, and the watch has caught up.</summary>
    public async Task ProgressAsync()
    {
        int[] before = [.. _rounds];
        await UntilAsync(() => _rounds.Zip(before).All(each => each.First >= each.Second + 2));
        KeyValuePair<string, long>[] written = _acknowledged.ToArray();
        await UntilAsync(() => written.All(each => _watched.GetValueOrDefault(each.Key) == each.Value));
    }

    /// <summary>Completes the calls in flight, and closes all connections.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_tasks);
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    private Task UntilAsync(Func<bool> condition) => Eventually.HoldsAsync(async () =>
    {
        await Task.WhenAll(_tasks.Where(task => task.IsFaulted));
        return condition();
    }, () => $"writes: {string.Join(' ', _rounds)}; events: {_watched.Count}; {Failures.LastOrDefault()}", seconds: 300);

    private async Task WriteAsync(int writer)
    {
        EtcdClientOptions options = Options with { Endpoints = [endpoints[writer / 2]] };
        await using var longLived = new EtcdClient(options);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(writer % 2 == 0 ? 40 : 200));
        while (!_stop.IsCancellationRequested && await pace.WaitForNextTickAsync())
        {
            await using EtcdClient? fresh = writer % 2 == 0 ? null : new EtcdClient(options);
            EtcdClient client = fresh ?? longLived;

            // A failed put may still take effect, so its key is not used again.
            string key = $"{Prefix}{writer}/{_rounds[writer]}/{Failures.Count}";
            long start = Stopwatch.GetTimestamp();
            try
            {
                _acknowledged[key] = await client.PutAsync(key, key);
                Assert.Equal(key, (await client.GetAsync(key))?.ValueText);
                Interlocked.Increment(ref _rounds[writer]);
            }
            catch (EtcdException error)
            {
                Failures.Enqueue((error, Stopwatch.GetElapsedTime(start)));
            }
        }
    }

    private async Task WatchAsync()
    {
        await using var client = new EtcdClient(Options);
        var options = new WatchOptions { StartRevision = _watched.Values.DefaultIfEmpty().Max() + 1 };
        try
        {
            await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix(Prefix), options, _stop.Token))
            {
                Assert.All(batch.Events, change => Assert.True(_watched.TryAdd(change.Pair.KeyText, change.Pair.ModRevision)));
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The next start resumes the watch.
        }
    }
}
