using System.Collections.Concurrent;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The queue of revisions that the applier has passed to the <c>WatchHub</c> and that the hub has not yet distributed. It also
/// counts the memory that they hold. It is thread-safe.
/// </summary>
internal sealed class ChangeQueue
{
    /// <summary>The memory overhead of one change in bytes, in addition to its key and its row.</summary>
    private const int ChangeSize = 128;

    private readonly ConcurrentQueue<Item> _items = new();
    private long _bytes;

    public bool IsEmpty => _items.IsEmpty;

    public long Bytes => Volatile.Read(ref _bytes);

    public void Enqueue(long revision, IReadOnlyList<Change> changes)
    {
        long bytes = ChangeSize + ((changes as ChangeList)?.SizeWith(ChangeSize) ?? 0);
        Interlocked.Add(ref _bytes, bytes);
        _items.Enqueue(new Item(revision, changes, bytes, Environment.TickCount64));
    }

    public bool TryDequeue(out Item item)
    {
        bool hasItem = _items.TryDequeue(out item);
        Interlocked.Add(ref _bytes, -item.Bytes);
        return hasItem;
    }

    public readonly record struct Item(long Revision, IReadOnlyList<Change> Changes, long Bytes, long QueuedAt)
    {
        public TimeSpan Age => TimeSpan.FromMilliseconds(Environment.TickCount64 - QueuedAt);
    }
}
