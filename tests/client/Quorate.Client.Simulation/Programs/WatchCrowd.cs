using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>Watchers and caches that use one client, and so share its streams.</summary>
internal sealed class WatchCrowd : ClientProgram
{
    private readonly ClientProgram[] _parts;

    public WatchCrowd(Scene scene, bool isBalanced)
        : base(scene, "crowd", new EtcdClient(scene.Network.Connect("crowd", isBalanced))) => _parts =
        [
            .. Enumerable.Range(0, Random.Next(3, 8)).Select(number => new Watcher(scene, $"crowd-watcher{number}", Client)),
            .. Enumerable.Range(0, Random.Next(4)).Select(number => new CacheUser(scene, $"crowd-cache{number}", Client)),
        ];

    public override Task RunAsync(CancellationToken stop) => Task.WhenAll(_parts.Select(part => part.RunAsync(stop)));

    public override Finding? Check() => _parts.Select(part => part.Check()).FirstOrDefault(finding => finding is not null);
}
