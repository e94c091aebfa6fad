using Quorate.Simulation.Disks;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>
/// Lets a history crash at each of its writes and syncs, in each way that a disk may lose what was not synced. What is found
/// after that is relied upon: so it must be found again after a loss of power.
/// </summary>
internal sealed class EveryCrash : IDisposable
{
    /// <summary>The first is the end of the process alone, after a sync that failed.</summary>
    private static readonly CrashLoss[] s_losses =
        [CrashLoss.None, CrashLoss.All, CrashLoss.None, CrashLoss.Tail, CrashLoss.Tail, CrashLoss.AnySector, CrashLoss.AnySector,
            CrashLoss.AnySector];

    private readonly SimulatedDisk _disk;
    private readonly Func<SimulatedFileSystem, string, string> _check;
    private bool _isChecking;

    /// <param name="check">
    /// Reopens what a crash left and compares it with what the history knows at that moment; with a name for it. Returns what it
    /// found.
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
