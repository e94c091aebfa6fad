using Grpc.Core;
using Quorate.Fairness;
using Quorate.Protocol.Observing;

namespace Quorate.Server.Recording;

/// <summary>
/// The record of a call; <see cref="CallRecord"/> describes its parts. It refers to no request or response, so it keeps no
/// value, password or token alive. It does not change once the <see cref="CallRecorder"/> has passed it on.
/// </summary>
internal sealed record FinishedCall(Caller Caller, string Method, RecordedKeyAccess[] Keys)
{
    public CallKinds Kinds { get; init; }

    /// <summary>
    /// Whether the call is a write or an administrative call, whatever its outcome. That includes a transaction that went through
    /// the Raft log but selected a branch without writes.
    /// </summary>
    public bool IsWrite { get; init; }

    /// <summary>
    /// Whether the call was a transaction that went through the Raft log, but whose comparisons failed and so selected a branch
    /// without writes.
    /// </summary>
    public bool IsConflict { get; init; }

    public DateTime Time { get; set; }

    /// <summary>
    /// The <c>Stopwatch</c> timestamp at which the call ended, so that the load statistics need not read that clock again; 0 if
    /// it is not known.
    /// </summary>
    public long Ended { get; init; }

    public int OmittedKeys { get; init; }

    public string Subject { get; init; } = "";

    public long Revision { get; init; }

    public StatusCode Outcome { get; init; }

    public string Error { get; init; } = "";

    public long RequestBytes { get; init; }

    public long ResponseBytes { get; init; }

    public TimeSpan Duration { get; init; }

    public (TimeSpan Queue, TimeSpan Commit, TimeSpan Apply) Phases { get; init; }

    /// <summary>
    /// Whether the record is of a request to revoke a lease, successful or not, or of a lease's expiry. Its keys are then those
    /// of the lease, which no request has named.
    /// </summary>
    public bool EndsLease => Method is "LeaseRevoke" or "LeaseExpire";

    /// <summary>Estimates the memory that the record keeps alive, in bytes.</summary>
    public int Weigh()
    {
        int bytes = 200 + (2 * (Caller.User.Length + Subject.Length + Error.Length));
        foreach (ref readonly RecordedKeyAccess access in Keys.AsSpan())
        {
            bytes += 96 + access.Key.Length + access.End.Length;
        }

        return bytes;
    }

    /// <summary>
    /// Returns a hash that is equal for repetitions of the same call by the same caller, on whichever connection they arrive.
    /// </summary>
    public ulong Signature()
    {
        ulong hash = SeededHash.Of(Subject, SeededHash.Of(Method, SeededHash.Of(Caller.Name, (ulong)Outcome)));
        foreach (ref readonly RecordedKeyAccess access in Keys.AsSpan())
        {
            hash = SeededHash.Of(access.End.Span, SeededHash.Of(access.Key.Span, hash + (ulong)access.Action));
        }

        return SeededHash.Of(Error, hash);
    }

    public CallRecord ToMessage(ulong member, long repeats) => new()
    {
        Repeats = repeats,
        TimeUnixMs = new DateTimeOffset(Time).ToUnixTimeMilliseconds(),
        MemberId = member,
        User = CallSubjectText.Truncate(Caller.User),
        Address = Caller.Address,
        Method = Method,
        Keys =
        {
            Keys.Select(each => new KeyAccess
            {
                Action = each.Action, Key = each.Key, RangeEnd = each.End, Deleted = each.Deleted, IsTruncated = each.IsTruncated,
            }),
        },
        OmittedKeys = OmittedKeys,
        Subject = Subject,
        Revision = Revision,
        Outcome = Outcome.ToString(),
        Error = Error,
        RequestBytes = RequestBytes,
        ResponseBytes = ResponseBytes,
        DurationUs = (long)Duration.TotalMicroseconds,
        QueueUs = (long)Phases.Queue.TotalMicroseconds,
        CommitUs = (long)Phases.Commit.TotalMicroseconds,
        ApplyUs = (long)Phases.Apply.TotalMicroseconds,
        Kinds = { Enum.GetValues<CallRecord.Types.Kind>().Where(Is) },
    };

    public bool Is(CallRecord.Types.Kind kind) => ((int)Kinds & (1 << (int)kind)) != 0;
}
