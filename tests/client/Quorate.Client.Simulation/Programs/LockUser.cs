using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// A client program that acquires locks and campaigns in elections. It either opens a new session each time or shares one session
/// between two tasks. Once fault injection has ended, the program may go idle with its session still open. That session must not
/// block other programs.
/// </summary>
internal sealed class LockUser(Scene scene, string name) : ClientProgram(scene, name)
{
    private EtcdSession? _session;
    private IReadOnlyList<string> _names = Locks;
    private bool _hasWorkedSinceFaults;
    private bool _retires;

    public static IReadOnlyList<string> Locks { get; } = ["lock/a", "lock/b"];

    public override async Task RunAsync(CancellationToken stop)
    {
        _retires = Random.Chance(0.5);
        _names = Random.Chance(0.5) ? Locks : [Random.Pick(Locks)];
        double pause = Random.Pick(0.2, 2);
        try
        {
            await (Random.Chance(0.3) ? RepeatAsync(() => LockAsync(null, stop), pause, stop) : Task.WhenAll(
                RepeatAsync(() => KeepSessionAsync(stop), 0.5, stop),
                RepeatAsync(() => _session is { } session ? LockAsync(session, stop) : Task.CompletedTask, pause, stop),
                RepeatAsync(() => _session is { } session ? LockAsync(session, stop) : Task.CompletedTask, 20, stop)));
        }
        finally
        {
            await (_session?.DisposeAsync() ?? default);
        }
    }

    public override Finding? Check() => _retires || _hasWorkedSinceFaults ? null : new Finding("a lock cannot be had", Name);

    private async Task KeepSessionAsync(CancellationToken stop)
    {
        if (_session is { Lost.IsCancellationRequested: true } lost)
        {
            _session = null;
            await lost.DisposeAsync();
        }

        _session ??= await Client.OpenSessionAsync(Scene.Plan.Ttl, stop);
    }

    private async Task LockAsync(EtcdSession? session, CancellationToken stop)
    {
        bool isAfterFaults = !World.HasFaults;
        if (isAfterFaults && (_retires || _hasWorkedSinceFaults))
        {
            return;
        }

        string name = Random.Pick(_names);
        using var limit = new CancellationTokenSource(Random.Seconds(0, Random.Pick(0.01, 3, 30, 30)), World.Clock);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, stop);
        if (session is not null && Random.Chance(0.3))
        {
            await using Leadership leadership = await session.CampaignAsync(name, Name, either.Token);
            await Scene.Holders.HoldAsync(new Holding(Name, name, leadership.Key, leadership.Revision, leadership.Lost),
                ProclaimAsync(leadership));
        }
        else
        {
            await using EtcdLock? held = await AcquireAsync(session, name, either.Token);
            if (held is null)
            {
                return;
            }

            await Scene.Holders.HoldAsync(new Holding(Name, name, held.Key, held.Revision, held.Lost), WorkAsync());
        }

        _hasWorkedSinceFaults |= isAfterFaults;
    }

    private async Task<EtcdLock?> AcquireAsync(EtcdSession? session, string name, CancellationToken cancellation) =>
        (session, Random.Chance(0.3)) switch
        {
            (null, true) => await Client.TryLockAsync(name, Scene.Plan.Ttl, cancellation),
            (null, false) => await Client.LockAsync(name, Scene.Plan.Ttl, cancellation),
            (_, true) => await session.TryLockAsync(name, cancellation),
            (_, false) => await session.LockAsync(name, cancellation),
        };

    private async Task ProclaimAsync(Leadership leadership)
    {
        await WorkAsync();
        await leadership.ProclaimAsync($"{Name} proclaims");
    }

    private Task WorkAsync() => World.SleepAsync(Random.Seconds(0, Random.Pick(0.05, 1, 8)));
}
