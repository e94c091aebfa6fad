using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;
using Quorate.Client.Simulation.Programs;

namespace Quorate.Client.Simulation.Runs;

/// <summary>
/// Checks the manual's promises about watches that hold only in an otherwise healthy cluster. Each trial has a single fault.
/// </summary>
internal sealed class WatchTrials(Scene scene)
{
    private static readonly KeyRange s_idle = KeyRange.Prefix("idle/");

    private readonly Random _random = scene.World.NewRandom();

    private World World => scene.World;

    public async Task RunAnyAsync()
    {
        await using var writer = new EtcdClient(scene.Network.Connect("trial-writer"));
        await (_random.Next(3) switch
        {
            0 when scene.Plan.Members > 1 => HangMemberAsync(),
            1 => ExpireTokenAsync(writer),
            _ => CompactBesideSiblingsAsync(writer),
        });
    }

    private async Task HangMemberAsync()
    {
        await using var client = new EtcdClient(scene.Network.Connect("trial", isBalanced: true));
        await using EtcdCache cache = await client.OpenCacheAsync(s_idle);
        await World.SleepAsync(_random.Seconds(1, 10));
        scene.Etcd.Machines.MaxBy(machine => machine.Member!.Watches.WatcherCount)!.Pause(TimeSpan.FromSeconds(30));
        await World.SleepAsync(TimeSpan.FromSeconds(8));
        await client.PutAsync("idle/1", "");
        await World.SleepAsync(TimeSpan.FromSeconds(1));
        World.Expect(!cache.IsCurrent || cache.Current.Pairs.Count > 0, "a stale cache says that it is current",
            "its member has hung for 9 s");
        await cache.LatestAsync();
    }

    private async Task ExpireTokenAsync(EtcdClient writer)
    {
        string token = MemberCall.TokenUntil(World.Now + _random.Seconds(1, 12));
        await using var client = new EtcdClient(scene.Network.Connect("trial") with { Token = token });
        Task<WatchBatch> first = (await client.ReadAndWatchAsync(s_idle)).FirstAsync().AsTask();
        await World.SleepAsync(_random.Seconds(10, 20));
        await ExpectChangeAsync(writer, first, "a running watch ends with its token");
    }

    /// <summary>The siblings either keep replaying one revision, or wait for one that does not come.</summary>
    private async Task CompactBesideSiblingsAsync(EtcdClient writer)
    {
        await using var client = new EtcdClient(scene.Network.Connect("trial") with { Balancing = Balancing.Sticky });
        bool isBusy = _random.Chance(0.5);
        var from = new WatchOptions { StartRevision = await writer.PutAsync("job", "") };
        Task<WatchBatch> first = (await client.StartWatchAsync(s_idle, from)).FirstAsync().AsTask();
        await writer.PutAsync("job", "");
        long old = await writer.PutAsync("job", "");
        from = new WatchOptions { StartRevision = old + (isBusy ? 0 : _random.Pick(1, 1000)) };
        await using EtcdWatch sibling = await client.StartWatchAsync("job", from);
        for (TimeSpan end = World.Now + TimeSpan.FromSeconds(isBusy ? 12 : 20); World.Now < end;)
        {
            await World.SleepAsync(_random.Seconds(0.02, 0.09));
            if (isBusy)
            {
                World.Begin("sibling", () => client.WatchAsync(KeyRange.Prefix("job"), from).FirstAsync().AsTask());
            }
        }

        await writer.CompactAsync(old);
        await World.SleepAsync(TimeSpan.FromSeconds(0.5));
        Array.ForEach(scene.Network.Programs[^1], link => link.Break());
        await ExpectChangeAsync(writer, first, "an idle watch ends as compacted");
    }

    private async Task ExpectChangeAsync(EtcdClient writer, Task<WatchBatch> first, string rule)
    {
        long written = await writer.PutAsync("idle/1", "");
        await Task.WhenAny(first);
        World.Expect(first.IsCompletedSuccessfully && (await first).Revision == written, rule, $"{first.Exception?.Message}");
    }
}
