using System.Text.Json;
using Quorate.Replication.Context;

namespace Quorate.Server.Peers;

/// <summary>
/// Compares the clock of a peer with this member's. Consensus does not depend on clocks, but leases, certificates and the order
/// of log lines do (spec 04 §4.9).
/// </summary>
internal static class ClockDriftCheck
{
    /// <summary>A larger difference between the two clocks is logged as a warning.</summary>
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(1);

    /// <summary>Logs a difference of more than a second.</summary>
    /// <param name="answer">The answer to <c>/raft/probing</c>.</param>
    /// <param name="received">When it arrived, by the clock of this member.</param>
    /// <param name="roundTrip">How long the request took.</param>
    public static void Check(ulong peer, byte[] answer, DateTimeOffset received, TimeSpan roundTrip, MemberLogger log)
    {
        if (Difference(answer, received, roundTrip) is { } difference && difference.Duration() > s_limit)
        {
            log.Warn("prober found high clock drift", ("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
                ("remote-peer-id", peer.ToString("x")), ("clock-drift", difference), ("rtt", roundTrip));
        }
    }

    /// <summary>
    /// Returns how far the peer's clock is ahead of this member's, assuming that the peer read it halfway through the round trip.
    /// The result is negative if it is behind, and null if the answer contains no valid time.
    /// </summary>
    public static TimeSpan? Difference(byte[] answer, DateTimeOffset received, TimeSpan roundTrip)
    {
        try
        {
            using JsonDocument document = JsonDocument.Parse(answer);
            return document.RootElement.ValueKind == JsonValueKind.Object
                && document.RootElement.TryGetProperty("Now", out JsonElement now) && now.ValueKind == JsonValueKind.String
                && now.TryGetDateTimeOffset(out DateTimeOffset time)
                ? time - (received - (roundTrip / 2)) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
