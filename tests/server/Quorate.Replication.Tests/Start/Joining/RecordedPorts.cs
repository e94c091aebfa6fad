using Quorate.Replication.Start.Joining;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Remembers what a joining member has last asked of its client ports.</summary>
internal sealed class RecordedPorts : IWaitingPorts
{
    /// <summary>Null if the member has never begun to wait.</summary>
    public bool? WaitsAsSpare { get; private set; }

    public Task WaitAsync(Founder founder, bool isSpare)
    {
        WaitsAsSpare = isSpare;
        return Task.CompletedTask;
    }
}
