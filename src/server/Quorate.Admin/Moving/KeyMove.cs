using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Admin.Moving;

/// <summary>A request to copy or rename a key, or all keys with a prefix.</summary>
/// <param name="IsPrefix">Whether <c>From</c> and <c>To</c> are prefixes instead of keys.</param>
/// <param name="IsRename">Whether the sources are deleted, and pass their leases on. A mere copy has no lease.</param>
internal sealed record KeyMove(ByteString From, ByteString To, bool IsPrefix, bool IsRename)
{
    /// <summary>Says why the names cannot be right; null if they can.</summary>
    /// <param name="separator">The text that ends the name of a folder.</param>
    public string? FindMistake(ByteString separator) => this switch
    {
        // An empty name often comes from a shell variable that is not set.
        { From.IsEmpty: true } or { To.IsEmpty: true } => "Neither name may be empty",
        _ when From == To => "Choose another name",
        { IsPrefix: true } when From.Span.EndsWith(separator.Span) != To.Span.EndsWith(separator.Span) =>
            $"Only one of {GoText.Quote(From.Span)} and {GoText.Quote(To.Span)} ends with {GoText.Quote(separator.Span)}. "
            + "Both must, or neither",
        _ => null,
    };

    public string DescribeTransactions(bool isAtOnce) => isAtOnce ? "This is one transaction."
        : "This takes several transactions. "
            + (IsRename ? "All keys are copied and verified before the first is deleted." : "The copies appear gradually.");
}
