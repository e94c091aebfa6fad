using System.Text.Json;
using Quorate.Protocol.Text;
using Quorate.Protocol.Verdicts;

namespace Quorate;

/// <summary>Something in a cluster that needs attention.</summary>
/// <param name="MemberId">The member that it is about; 0 if it is about the whole cluster.</param>
/// <param name="Text">What is wrong and what to do. It is meant for people, and its wording may change.</param>
/// <param name="Command">The shell command that the text recommends; null if there is none.</param>
public sealed record Concern(ConcernKind Kind, ulong MemberId, string Text, string? Command = null)
{
    /// <summary>
    /// What is wrong and what to do. Parts of it come from other hosts, and applications print it, so its invisible characters
    /// are escaped.
    /// </summary>
    public string Text { get; init; } = InvisibleCharEscaper.Lines(Text);

    /// <summary>Whether something has failed. The other concerns are advice, and may be intended.</summary>
    public bool IsFault => Kind is not (ConcernKind.LearnerWaits or ConcernKind.EvenVoters or ConcernKind.QuotasDiffer
        or ConcernKind.NotCompacted or ConcernKind.DiskLow or ConcernKind.Other or ConcernKind.SettingsDiffer
        or ConcernKind.CannotRejoin or ConcernKind.JoinWaits or ConcernKind.SilentEndpoint or ConcernKind.CertificateExpiring
        or ConcernKind.TlsFileInvalid or ConcernKind.SecretRotation or ConcernKind.Unprotected or ConcernKind.SlowDisk
        or ConcernKind.SlowLink or ConcernKind.ReplacementPending or ConcernKind.ZoneCritical or ConcernKind.MemoryLow
        or ConcernKind.LogStalled or ConcernKind.LimitReached);

    /// <summary>The kind as metrics and JSON name it, such as "member_down".</summary>
    public string KindName => NameOf(Kind);

    /// <summary>For <see cref="ConcernKind.MemoryLow"/>, whether full memory is the cause of the NOSPACE alarm.</summary>
    internal bool IsMemoryFull { get; init; }

    public override string ToString() => Command is null ? $"{Text}." : $"{Text}: {Command}";

    /// <summary>
    /// Converts a concern that a member has sent in its report. A kind that only a later release knows becomes "other".
    /// </summary>
    internal static Concern From(MemberFinding finding) =>
        new(Enum.IsDefined((ConcernKind)finding.Kind) ? (ConcernKind)finding.Kind : ConcernKind.Other, finding.MemberId,
            finding.Text)
        {
            IsMemoryFull = finding.IsMemoryFull,
        };

    internal MemberFinding ToFinding() =>
        new() { Kind = (int)Kind, MemberId = MemberId, Text = Text, IsMemoryFull = IsMemoryFull };

    internal static string NameOf(ConcernKind kind) => JsonNamingPolicy.SnakeCaseLower.ConvertName(kind.ToString());
}
