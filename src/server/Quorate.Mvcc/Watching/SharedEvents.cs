using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>Events that stay in memory together, and that the budget counts once for all queues that hold them.</summary>
internal abstract class SharedEvents
{
    /// <summary>The approximate memory use in bytes, or more.</summary>
    public long Bytes { get; set; }

    /// <summary>What counts the events, or did so last; null if nothing has.</summary>
    public EventMemory? Memory { get; set; }

    /// <summary>Counts the events for a queue, unless they are counted already. Returns null if memory is short.</summary>
    public EventMemory? TryHold(Account account, OutputQueue queue)
    {
        lock (this)
        {
            return Memory?.TryJoin(queue) == true ? Memory : Memory = EventMemory.TryReserve(account, queue, Bytes);
        }
    }
}
