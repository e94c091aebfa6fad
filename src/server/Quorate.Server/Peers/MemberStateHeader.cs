using Google.Protobuf;
using Quorate.Protocol.Verdicts;

namespace Quorate.Server.Peers;

/// <summary>The header of the response to /members in which a member reports its own state to the peer that asked.</summary>
internal static class MemberStateHeader
{
    public const string Name = "X-Quorate-Report";

    /// <summary>
    /// The size in bytes to which a report is reduced, before it is encoded in Base64. A reverse proxy between members may allow
    /// only 4 KiB for all headers of a response.
    /// </summary>
    private const int MaxBytes = 2048;

    /// <summary>
    /// Encodes a report. The spares are left out, because each voter knows them itself. If the report is still too large,
    /// findings are dropped until it fits: first those that are only advice, and then faults.
    /// </summary>
    public static string Format(ContactListResponse report)
    {
        report = report.Clone();
        report.Spares.Clear();
        while (report.CalculateSize() > MaxBytes && report.Findings.MinBy(each => Concern.From(each).IsFault) is { } least)
        {
            report.Findings.Remove(least);
        }

        return report.ToByteString().ToBase64();
    }

    /// <summary>
    /// Decodes the header. Returns null instead of throwing if it is missing or malformed, because the member list in the same
    /// response is still valid.
    /// </summary>
    public static ContactListResponse? Parse(string? text)
    {
        try
        {
            return text is null ? null : ContactListResponse.Parser.ParseFrom(Convert.FromBase64String(text));
        }
        catch (Exception error) when (error is FormatException or InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
