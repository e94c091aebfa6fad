namespace Quorate.Protocol;

/// <summary>The pauses between attempts that keep failing. Each is twice the one before, up to a limit.</summary>
internal static class DoublingPause
{
    /// <summary>Returns the pause that follows another. A pause of zero is followed by the first.</summary>
    public static TimeSpan After(TimeSpan last, TimeSpan longest, TimeSpan first = default) =>
        new(Math.Min(Math.Max(2 * last.Ticks, first.Ticks), longest.Ticks));

    /// <summary>Returns the pause that follows this many earlier ones.</summary>
    public static TimeSpan At(int earlier, TimeSpan longest, TimeSpan first) =>
        new((long)Math.Min(Math.ScaleB(first.Ticks, Math.Max(earlier, 0)), longest.Ticks));
}
