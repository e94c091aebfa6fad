using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Admin.Moving;

/// <summary>The prefixes of a copy or a rename seem to mean folders, and do harm or fail without their last separator.</summary>
/// <param name="corrected">The request for those folders.</param>
internal sealed class MissingSeparatorException(string problem, KeyMove corrected) : PlanStoppedException(
    $"{problem}. To {corrected.Kind.Command} the folder, give {GoText.Quote(corrected.From.Span)} and "
    + GoText.Quote(corrected.To.Span))
{
    public KeyMove Corrected => corrected;
}
