using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A simulated client that acquires each lock once after fault injection has ended. This detects locks that stay blocked because
/// a live session has failed to delete its lock key.
/// </summary>
internal sealed class Latecomer(Scene scene, EtcdClient? client = null) : ClientProgram(scene, "latecomer", client)
{
    private readonly Queue<string> _missing = new(LockUser.Locks);

    public override Task RunAsync(CancellationToken stop) => RepeatAsync(async () =>
    {
        if (_missing.TryPeek(out string? name))
        {
            await using EtcdLock held = await Client.LockAsync(name, Scene.Plan.Ttl, stop);
            await Scene.Holders.HoldAsync(new Holding(Name, name, held.Key, held.Revision, held.Lost), Task.CompletedTask);
            _missing.Dequeue();
        }
    }, 1, stop);

    public override Finding? Check() => _missing.TryPeek(out string? name)
        ? new Finding("a free lock cannot be had", $"{name} has the keys {History.StateAt(name, History.Revision)}") : null;
}
