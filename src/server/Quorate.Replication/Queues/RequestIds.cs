namespace Quorate.Replication.Queues;

/// <summary>
/// Creates unique request ids (spec 04 §7.3): the low 16 bits of the member's id, 40 bits of the start time in milliseconds, and
/// an 8-bit counter that carries over into the time.
/// </summary>
internal sealed class RequestIds
{
    private const ulong LowBits = (1UL << 48) - 1;

    private readonly ulong _prefix;
    private ulong _next;

    public RequestIds(ulong member, DateTimeOffset start)
    {
        _prefix = member << 48;
        _next = ((ulong)start.ToUnixTimeMilliseconds() << 8) & LowBits;
    }

    public static bool MayBeOf(ulong member, ulong id) => (id & ~LowBits) == member << 48;

    public ulong Next() => _prefix | (Interlocked.Increment(ref _next) & LowBits);
}
