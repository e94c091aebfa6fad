using Quorate.Simulation.Disks;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>
/// Simulates a crash before each write and sync of a workload, in every way that a disk can lose unsynced data. A restarted
/// process relies on the state that it recovers, so that state must also survive a later power failure.
/// </summary>
internal sealed class EveryCrash : IDisposable
{
    /// <summary>
    /// The kinds of data loss to simulate before each disk operation. The first element simulates a process that crashes after a
    /// failed sync. Kinds with a random outcome are listed several times, to try several outcomes.
    /// </summary>
    private static readonly CrashLoss[] s_losses =
        [CrashLoss.None, CrashLoss.All, CrashLoss.None, CrashLoss.Tail, CrashLoss.Tail, CrashLoss.AnySector, CrashLoss.AnySector,
            CrashLoss.AnySector];

    private readonly SimulatedDisk _disk;
    private readonly Func<SimulatedFileSystem, string, string> _check;
    private bool _isChecking;

    /// <param name="check">
    /// Reopens the files that a crash has left and compares them with the expected state. Its second argument describes the crash
    /// for failure messages. It returns a description of the recovered state.
    /// </param>
    public EveryCrash(SimulatedDisk disk, Func<SimulatedFileSystem, string, string> check)
    {
        _disk = disk;
        _check = check;
        disk.Operating = Crash;
    }

    public int Count { get; private set; }

    public void Dispose() => _disk.Operating = null;

    private void Crash(string operation)
    {
        if (_isChecking)
        {
            return;
        }

        _isChecking = true;
        for (int way = 0; way < s_losses.Length; way++)
        {
            SimulatedDisk copy = _disk.Copy((int)_disk.Operations * s_losses.Length + way);
            if (way == 0)
            {
                copy.RefuseUnsynced();
            }

            copy.Crash(s_losses[way]);
            string name = $"crash {way} ({s_losses[way]}) before operation {_disk.Operations}, {operation}";
            try
            {
                string found = _check(copy.Mount(), name);
                if (s_losses[way] == CrashLoss.None)
                {
                    copy.Crash(CrashLoss.All);
                    Assert.Equal(found, _check(copy.Mount(), $"{name}, and a loss of power after the restart"));
                }
            }
            catch (Exception error) when (error is not Xunit.Sdk.IAssertionException)
            {
                throw new InvalidOperationException($"{name}: {error.Message}", error);
            }

            copy.Discard();
            Count++;
        }

        _isChecking = false;
    }
}
