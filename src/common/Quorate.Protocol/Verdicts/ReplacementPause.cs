using System.Globalization;

namespace Quorate.Protocol.Verdicts;

/// <summary>
/// How a pause of automatic replacement by spares is stored: as a role without permissions, whose name contains the end of the
/// pause in Unix seconds. This way members that run Go etcd replicate it, only root can change it, and it can be stored even when
/// the database is full.
/// </summary>
internal static class ReplacementPause
{
    private const string Marker = "quorate-pause:";

    public static string RoleFor(DateTimeOffset end) => $"{Marker}{end.ToUnixTimeSeconds()}";

    /// <summary>Returns the end of the pause that a role's name encodes; null for an ordinary role.</summary>
    public static DateTimeOffset? EndOf(string role) => role.StartsWith(Marker, StringComparison.Ordinal)
        && long.TryParse(role.AsSpan(Marker.Length), NumberStyles.None, CultureInfo.InvariantCulture, out long seconds)
        && seconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds() ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null;

    public static TimeSpan Remaining(IEnumerable<string> roles, DateTimeOffset now) =>
        roles.Max(EndOf) is { } end && end > now ? end - now : TimeSpan.Zero;
}
