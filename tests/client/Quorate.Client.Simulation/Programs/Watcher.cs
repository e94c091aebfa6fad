using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// Reads and watches a key or a prefix. The watch must deliver exactly the changes in the cluster's history, once and in order.
/// During the faults, it may read slowly, and replace its watch.
/// </summary>
internal sealed class Watcher(Scene scene, string name, EtcdClient? client = null) : ClientProgram(scene, name, client)
{
    private readonly SortedDictionary<string, EtcdPair> _pairs = new(StringComparer.Ordinal);
    private string _watched = Writer.Prefix;

    public override Task RunAsync(CancellationToken stop)
    {
        _watched = Random.Chance(0.5) ? Writer.Prefix : Writer.AnyKey(Random);
        return RepeatAsync(() => WatchAsync(stop), 1, stop);
    }

    public override Finding? Check() => CompareAt(History, History.Revision, "a watcher stays behind");

    private Finding? CompareAt(History history, long revision, string rule) =>
        Compare(History.Text(_pairs.Values), history.StateAt(_watched, revision), rule);

    private async Task WatchAsync(CancellationToken stop)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop, Scene.Etcd.HiddenRestore.Token);
        (int firstHistory, bool isSlow) = (Scene.Etcd.Histories.Count - 1, Random.Chance(0.4));
        KeyRange range = _watched == Writer.Prefix ? KeyRange.Prefix(_watched) : _watched;
        await using EtcdWatch watch = await Client.ReadAndWatchAsync(range, null, ending.Token);
        bool mayLag = isSlow || Scene.Etcd.Histories.Count - 1 > firstHistory;
        _pairs.Clear();
        foreach (EtcdPair pair in watch.Present)
        {
            _pairs[pair.KeyText] = pair;
        }

        long last = watch.Revision;
        await foreach (WatchBatch batch in watch.WithCancellation(ending.Token))
        {
            foreach (WatchEvent change in batch.Events)
            {
                _pairs[change.Pair.KeyText] = change.Pair;
                if (change.IsDelete)
                {
                    _pairs.Remove(change.Pair.KeyText);
                }
            }

            string events = string.Join(' ', batch.Events.Select(change =>
                History.Text(change.Pair.KeyText, change.IsDelete ? null : change.Pair.ValueText, change.Pair.ModRevision)));

            // A slow reader may still get events from before a restore. So may one whose start has outlasted that restore.
            Finding?[] findings = [.. (mayLag ? Scene.Etcd.Histories.Skip(firstHistory) : [History]).Select(history =>
                Compare(events, history.Changes(_watched, last, batch.Revision), "a watcher gets wrong events")
                ?? CompareAt(history, batch.Revision, "a watcher differs from the history"))];
            World.Report(findings.Contains(null) ? null : findings[^1]);
            last = batch.Revision;
            if (World.HasFaults && Random.Chance(0.03))
            {
                return;
            }

            if (World.HasFaults && isSlow && Random.Chance(0.2))
            {
                await World.SleepAsync(Random.Seconds(1, 15), ending.Token);
            }
        }
    }
}
