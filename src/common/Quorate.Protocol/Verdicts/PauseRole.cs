using System.Globalization;

namespace Quorate.Protocol.Verdicts;

/// <summary>
/// How a pause of the spares is stored: as a role without permissions, whose name has the end in Unix seconds. So Go members
/// replicate it, only root can change it, and a full database does not refuse it.
/// </summary>
internal static class PauseRole
{
    private const string Marker = "quorate-pause:";

    public static string NameOf(DateTimeOffset end) => $"{Marker}{end.ToUnixTimeSeconds()}";

    /// <summary>Returns null for an ordinary role.</summary>
    public static DateTimeOffset? EndOf(string role) => role.StartsWith(Marker, StringComparison.Ordinal)
        && long.TryParse(role.AsSpan(Marker.Length), NumberStyles.None, CultureInfo.InvariantCulture, out long seconds)
        && seconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds() ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null;

    public static TimeSpan Remaining(IEnumerable<string> roles, DateTimeOffset now) =>
        roles.Max(EndOf) is { } end && end > now ? end - now : TimeSpan.Zero;
}
