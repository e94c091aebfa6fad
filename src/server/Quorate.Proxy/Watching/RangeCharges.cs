using Google.Protobuf;
using Quorate.Fairness;

namespace Quorate.Proxy.Watching;

/// <summary>
/// Charges for the stream to a member that each watched range needs, once for all watchers that can share it. It is thread-safe.
/// </summary>
internal sealed class RangeCharges
{
    /// <summary>In bytes. The stream takes about 25 KiB, but makes little of the garbage that the budget allows for.</summary>
    public const int Size = 11 * 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string, ByteString), (Reservation Memory, int Watchers)> _ranges = [];

    /// <summary>Counts a watcher. The first of a range pays for it, and gets false if memory is short.</summary>
    public bool TryAdd((string, ByteString) key, Account account)
    {
        lock (_lock)
        {
            if (!_ranges.TryGetValue(key, out (Reservation Memory, int Watchers) range))
            {
                // Responses leave the headroom of streams free, and they must still fit.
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
