using System.Diagnostics.CodeAnalysis;

namespace Quorate.Replication.Queues;

/// <summary>
/// A thread-safe queue that supports peeking at its first item. <c>ConcurrentQueue</c> is unsuitable for that: after a peek, it
/// no longer clears the slots of dequeued items. They stay in a chain of segments that survives the next garbage collection, with
/// everything that they refer to.
/// </summary>
internal sealed class PeekableQueue<T>
{
    private readonly Lock _lock = new();
    private readonly Queue<T> _items = [];

    /// <summary>The number of items; other threads may change it at any time.</summary>
    public int Count => _items.Count;

    public void Enqueue(T item)
    {
        lock (_lock)
        {
            _items.Enqueue(item);
        }
    }

    public bool TryPeek([MaybeNullWhen(false)] out T item)
    {
        lock (_lock)
        {
            return _items.TryPeek(out item);
        }
    }

    public bool TryDequeue([MaybeNullWhen(false)] out T item)
    {
        lock (_lock)
        {
            return _items.TryDequeue(out item);
        }
    }
}
