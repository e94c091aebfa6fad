using Google.Protobuf;
using Quorate.CommandLine;
using Quorate.Protocol.Observing;

namespace Quorate.Admin.Observing;

/// <summary>The load of a caller, a prefix, a key or a member, summed over the members that report it.</summary>
internal sealed class TopRow
{
    /// <summary>The titles of <see cref="Figures"/>.</summary>
    public static readonly string[] Titles =
        ["Calls/s", "Writes/s", "Errors/s", "In/s", "Out/s", "Time/s", "Watchers", "Conflicts/s"];

    /// <summary>The name of the user or the member. In a row of <c>Parts</c>, it is the name of the method.</summary>
    public string Name { get; init; } = "";

    public string Host { get; init; } = "";

    /// <summary>The prefix or the key that the row is about; empty in the rows of callers and members.</summary>
    public ByteString Prefix { get; init; } = ByteString.Empty;

    /// <summary>
    /// Whether the members have reported only the beginning of a long key, which is then in <see cref="Prefix"/>.
    /// </summary>
    public bool IsTruncated { get; init; }

    /// <summary>
    /// In a caller's row, the largest parts of its load, each for one method and key prefix. Empty in other rows.
    /// </summary>
    public IReadOnlyList<TopRow> Parts { get; init; } = [];

    /// <summary>
    /// The loads that the members have reported for this row. Each comes with the length of the period that it covers, because
    /// members may have measured over periods of different lengths.
    /// </summary>
    public required IReadOnlyList<(Load Load, long Milliseconds)> Loads { get; init; }

    public long Sum(Func<Load, long> figure) => Loads.Sum(each => figure(each.Load));

    public double Rate(Func<Load, long> figure) => Loads.Sum(each => figure(each.Load) * 1e3 / Math.Max(each.Milliseconds, 1));

    public string[] Figures() =>
    [
        CallReportText.Number(Rate(load => load.Calls)), CallReportText.Number(Rate(load => load.Writes)),
        CallReportText.Number(Rate(load => load.Errors)), GoText.Size((long)Rate(load => load.RequestBytes)),
        GoText.Size((long)Rate(load => load.ResponseBytes)), CallReportText.Duration(Rate(load => load.DurationUs)),
        CallReportText.Number(Sum(load => load.Watchers)), CallReportText.Number(Rate(load => load.Conflicts)),
    ];

    public string KeyText(bool isHex) => CallReportText.Key(Prefix.Span, isHex) + (IsTruncated ? "..." : "");

    public string Mostly(bool isHex) => Parts switch
    {
        [] => CallReportText.None,
        [{ Prefix.IsEmpty: true } part, ..] => CallReportText.Name(part.Name),
        [var part, ..] => $"{CallReportText.Name(part.Name)} {CallReportText.Key(part.Prefix.Span, isHex)}",
    };
}
