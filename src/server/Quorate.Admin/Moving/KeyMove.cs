using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Admin.Moving;

/// <summary>A request to copy or rename a key, or all keys with a prefix.</summary>
/// <param name="IsPrefix">Whether <c>From</c> and <c>To</c> are prefixes instead of keys.</param>
/// <param name="IsRename">Whether the sources are deleted, and pass their leases on. A mere copy does not get them.</param>
internal sealed record KeyMove(ByteString From, ByteString To, bool IsPrefix, bool IsRename)
{
    /// <summary>The text that ends the name of a folder; empty if the keys form no folders.</summary>
    public ByteString Separator { get; init; } = ByteString.CopyFromUtf8("/");

    /// <summary>What a copy does with keys that have a lease, at the source or at the destination.</summary>
    public LeasePolicy Leases { get; init; }

    /// <summary>
    /// Whether a rename may replace another value or lease at a destination. That changes no step of the plan, but only whether
    /// it may be written, so it is not part of the digest.
    /// </summary>
    public bool Overwrites { get; init; }

    public OptionNames Names { get; init; } = OptionNames.Flags;

    public PlanKind Kind => IsRename ? PlanKind.Rename : PlanKind.Copy;

    public ByteString NewNameOf(ByteString source) =>
        UnsafeByteOperations.UnsafeWrap((byte[])[.. To.Span, .. source.Span[From.Length..]]);

    /// <summary>The same request for the folders with these names.</summary>
    public KeyMove WithSeparators() => this with
    {
        From = ByteString.CopyFrom([.. From.Span, .. Separator.Span]),
        To = ByteString.CopyFrom([.. To.Span, .. Separator.Span]),
    };

    /// <summary>Says why the names cannot be right; null if they can.</summary>
    public string? FindMistake() => this switch
    {
        // An empty name often comes from a shell variable that is not set.
        { From.IsEmpty: true } or { To.IsEmpty: true } => "Neither name may be empty",
        _ when From == To => "Choose another name",
        { IsPrefix: true } when From.Span.EndsWith(Separator.Span) != To.Span.EndsWith(Separator.Span) =>
            $"Only one of {GoText.Quote(From.Span)} and {GoText.Quote(To.Span)} ends with {GoText.Quote(Separator.Span)}. "
            + "Both must, or neither",
        _ => null,
    };

    public string DescribeTransactions(bool isAtOnce) => isAtOnce ? "This is one transaction."
        : "This takes several transactions. "
            + (IsRename ? "All keys are copied and verified before the first is deleted." : "The copies appear gradually.");
}
