using Quorate.Protocol.Observing;

namespace Quorate.Server.Recording;

/// <summary>
/// Sums of calls, bytes, time and watchers. It has the fields of the protobuf message <see cref="Load"/>, but is a struct, so
/// adding to it allocates nothing.
/// </summary>
internal readonly record struct LoadSum(long Calls = 0, long Writes = 0, long Errors = 0, long RequestBytes = 0,
    long ResponseBytes = 0, long Ticks = 0, long Watchers = 0, long Conflicts = 0)
{
    public long Bytes => RequestBytes + ResponseBytes;

    public static LoadSum operator +(in LoadSum a, in LoadSum b) => new(a.Calls + b.Calls, a.Writes + b.Writes,
        a.Errors + b.Errors, a.RequestBytes + b.RequestBytes, a.ResponseBytes + b.ResponseBytes, a.Ticks + b.Ticks,
        a.Watchers + b.Watchers, a.Conflicts + b.Conflicts);

    public static LoadSum operator -(in LoadSum a, in LoadSum b) => new(a.Calls - b.Calls, a.Writes - b.Writes,
        a.Errors - b.Errors, a.RequestBytes - b.RequestBytes, a.ResponseBytes - b.ResponseBytes, a.Ticks - b.Ticks,
        a.Watchers - b.Watchers, a.Conflicts - b.Conflicts);

    /// <summary>
    /// Returns this load's fraction of a total, by whichever measure gives the highest: calls, bytes, time or watchers.
    /// </summary>
    public double ShareOf(in LoadSum total) => Math.Max(
        Math.Max(Share(Calls, total.Calls), Share(Bytes, total.Bytes)),
        Math.Max(Share(Ticks, total.Ticks), Share(Watchers, total.Watchers)));

    public Load ToMessage() => new()
    {
        Calls = Calls,
        Writes = Writes,
        Errors = Errors,
        RequestBytes = RequestBytes,
        ResponseBytes = ResponseBytes,
        DurationUs = Ticks / TimeSpan.TicksPerMicrosecond,
        Watchers = Watchers,
        Conflicts = Conflicts,
    };

    private static double Share(long part, long total) => (double)part / Math.Max(total, 1);
}
