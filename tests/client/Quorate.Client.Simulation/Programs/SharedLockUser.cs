using Quorate.Client.Simulation.Core;
using Quorate.DistributedLock;

namespace Quorate.Client.Simulation.Programs;

/// <summary>A simulated application that uses the semaphore and the reader-writer lock of Quorate.DistributedLock.</summary>
internal sealed class SharedLockUser(Scene scene, string name) : ClientProgram(scene, name)
{
    private const int Places = 2;
    private const double ReaderShare = 0.01;

    private bool _hasWorkedSinceFaults;

    public override Task RunAsync(CancellationToken stop) => RepeatAsync(() => LockAsync(stop), 2, stop);

    public override Finding? Check() => _hasWorkedSinceFaults ? null : new Finding("a lock cannot be had", Name);

    private async Task LockAsync(CancellationToken stop)
    {
        if (_hasWorkedSinceFaults)
        {
            return;
        }

        bool isAfterFaults = !World.HasFaults;
        var locks = new EtcdDistributedSynchronizationProvider(Client, Scene.Plan.Ttl);
        TimeSpan timeout = Random.Seconds(0, Random.Pick(0, 3, 30));
        (string name, double share) = Random.Pick(("semaphores", 1.0 / Places), ("rwlocks", ReaderShare), ("rwlocks", 1));
        await using EtcdDistributedSynchronizationHandle? handle = await (share switch
        {
            1 => locks.CreateReaderWriterLock("shared").TryAcquireWriteLockAsync(timeout, stop),
            ReaderShare => locks.CreateReaderWriterLock("shared").TryAcquireReadLockAsync(timeout, stop),
            _ => locks.CreateSemaphore("shared", Places).TryAcquireAsync(timeout, stop),
        });
        if (handle is not null)
        {
            var holding = new Holding(Name, name, History.KeyCreatedAt(handle.FencingToken), handle.FencingToken,
                handle.HandleLostToken, share);
            await Scene.Holders.HoldAsync(holding, World.SleepAsync(Random.Seconds(0, 4)));
            _hasWorkedSinceFaults = isAfterFaults;
        }
    }
}
