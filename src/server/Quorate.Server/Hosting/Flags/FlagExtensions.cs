using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>
/// Extension members for reading flags: fallbacks for values that are not positive, lower limits, and URLs as texts.
/// </summary>
internal static class FlagExtensions
{
    extension(Flag<long> flag)
    {
        /// <summary>The value if it is above zero, or else the fallback.</summary>
        public long PositiveOrFallback => flag.Value > 0 ? flag.Value : flag.Fallback;
    }

    extension(Flag<TimeSpan> flag)
    {
        /// <summary>The value if it is above zero, or else the fallback.</summary>
        public TimeSpan PositiveOrFallback => flag.Value > TimeSpan.Zero ? flag.Value : flag.Fallback;
    }

    extension(TimeSpan duration)
    {
        /// <summary>Raises the duration of a flag to its lower limit.</summary>
        public TimeSpan AtLeast(TimeSpan min) => duration < min ? min : duration;
    }

    extension(Flag<IReadOnlyList<EtcdUrl>> flag)
    {
        /// <summary>The normalized text of each URL.</summary>
        public IReadOnlyList<string> Texts => [.. flag.Value.Select(url => url.Text)];
    }
}
