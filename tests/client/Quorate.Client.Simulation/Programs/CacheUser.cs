using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A simulated application that reads from an EtcdCache. It checks that each snapshot of the cache (CacheView) matches the
/// cluster's keys at the same revision. It also checks that EtcdCache.LatestAsync never returns stale data.
/// </summary>
internal sealed class CacheUser(Scene scene, string name, EtcdClient? client = null) : ClientProgram(scene, name, client)
{
    private CacheView? _followed;
    private bool _hasReadSinceFaults;
    private int _values;

    public override Task RunAsync(CancellationToken stop) => RepeatAsync(async () =>
    {
        await using EtcdCache cache = await Client.OpenCacheAsync(KeyRange.Prefix(Writer.Prefix), stop);
        World.Begin(Name, () => FollowAsync(cache));
        await RepeatAsync(() => ReadAsync(cache, stop), 3, stop);
    }, 1, stop);

    public override Finding? Check() => _hasReadSinceFaults && _followed is not null
        ? Compare(History.Text(_followed.Pairs), History.StateAt(Writer.Prefix, History.Revision), "a cache stays behind")
        : new Finding("a cache gives no answer", Name);

    private async Task FollowAsync(EtcdCache cache)
    {
        await foreach (CacheView view in cache.ViewsAsync())
        {
            Verify(view, firstHistory: 0, "a cache differs from the history");
            _followed = view;
        }
    }

    private async Task ReadAsync(EtcdCache cache, CancellationToken stop)
    {
        (int history, long revision, bool isAfterFaults) = (Scene.Etcd.Histories.Count - 1, History.Revision, !World.HasFaults);
        CacheView view;
        if (!isAfterFaults && Random.Chance(0.3))
        {
            // Put a key, and wait until the cache has reached the revision of the put. The wait needs a timeout, because a
            // cluster that is restored from a backup may never reach that revision again.
            revision = await Client.PutAsync(Writer.AnyKey(Random), $"{Name}-{++_values}", 0, stop);
            history = Scene.Etcd.Histories.Count - 1;
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20), World.Clock);
            view = await cache.AtLeastAsync(revision, limit.Token);
        }
        else
        {
            view = await cache.LatestAsync(stop);
        }

        Verify(view, history, "a cache shows an old history as the latest");
        World.Expect(view.Revision >= revision || history < Scene.Etcd.Histories.Count - 1, "a cache misses a finished write",
            $"{Name} is at {view.Revision} instead of {revision}");
        _hasReadSinceFaults |= isAfterFaults;
    }

    private void Verify(CacheView view, int firstHistory, string rule)
    {
        string text = History.Text(view.Pairs);
        World.Expect(Scene.Etcd.Histories.Skip(firstHistory)
            .Any(history => view.Revision <= history.Revision && history.StateAt(Writer.Prefix, view.Revision) == text),
            rule, $"{Name} has [{text}] at {view.Revision}");
    }
}
