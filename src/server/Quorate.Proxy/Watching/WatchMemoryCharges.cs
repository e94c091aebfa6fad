using Google.Protobuf;
using Quorate.Fairness;

namespace Quorate.Proxy.Watching;

/// <summary>
/// Charges the memory budget for the stream to a member that each watched range needs. It does so once for all the watchers that
/// can share that stream. It is thread-safe.
/// </summary>
internal sealed class WatchMemoryCharges
{
    /// <summary>
    /// The charge for one stream, in bytes. A stream really takes about 25 KiB. It is charged less because the budget leaves room
    /// for garbage on top of each charge, and a stream produces little of that.
    /// </summary>
    public const int Size = 11 * 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string, ByteString), (Reservation Memory, int Watchers)> _ranges = [];

    /// <summary>
    /// Counts a watcher of a range. The first one's account is charged for the range's stream. Returns false, and counts nothing,
    /// if the budget has no room for that.
    /// </summary>
    public bool TryAdd((string, ByteString) key, Account account)
    {
        lock (_lock)
        {
            if (!_ranges.TryGetValue(key, out (Reservation Memory, int Watchers) range))
            {
                // Leave twice as much of the budget free as a new stream usually must. Responses must leave the usual amount free
                // too, so with only that amount, the charges for ranges could fill the budget until no response fits.
                range.Memory = account.Reserve(evict: null);
                if (!range.Memory.TryAdd(Size, 2 * account.Budget.StreamHeadroom))
                {
                    return false;
                }
            }

            _ranges[key] = (range.Memory, range.Watchers + 1);
            return true;
        }
    }

    public void Remove((string, ByteString) key)
    {
        lock (_lock)
        {
            (Reservation memory, int watchers) = _ranges[key];
            if (watchers > 1)
            {
                _ranges[key] = (memory, watchers - 1);
                return;
            }

            _ranges.Remove(key);
            memory.Dispose();
        }
    }
}
