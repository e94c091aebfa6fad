using Grpc.Core;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Http.Http2;

/// <summary>Decides what a client sees when the server ends its call for a reason of its own.</summary>
/// <remarks>
/// Clients decide by the code alone. Go's and Java's resume a stream after UNAVAILABLE or INTERNAL, and give up all its watches
/// after any other code. So a passing condition of this server must never end a stream with another one. No stream writes, so it
/// is always safe to repeat. A unary call may have written, and must then never look as if it had been refused.
/// </remarks>
internal static class CallEnding
{
    /// <summary>
    /// Ends a stream that began while authentication was off, when even a client with the right password could get no token. It
    /// gets one for its next stream. A client without a password is refused there.
    /// </summary>
    public static EtcdException LogInAndResume => new(StatusCode.Unavailable, "etcdserver: authentication has been enabled");

    /// <summary>Returns the code with which to reset a response that has broken off, where no status can follow.</summary>
    /// <remarks>
    /// REFUSED_STREAM is the only one that gRPC reports as UNAVAILABLE, but it lets libraries repeat the call. INTERNAL_ERROR
    /// leaves the outcome open. CANCEL says that the client itself has given up, which is true once its deadline has passed.
    /// Clients then report it as an exceeded deadline.
    /// </remarks>
    /// <param name="mayRepeat">True if the call is known to have changed nothing.</param>
    public static Http2Error ResetOf(Http2Stream stream, bool mayRepeat = false) => stream switch
    {
        { Call.IsPastDeadline: true } => Http2Error.Cancel,
        _ when mayRepeat || stream.Head.IsEndlessStream => Http2Error.RefusedStream,
        _ => Http2Error.Internal,
    };

    /// <summary>Returns the status for a call that has failed, and whether its client should leave the connection.</summary>
    /// <remarks>
    /// A stream that finds no memory, a full disk or diverged data here may fare better at another member. A unary call keeps
    /// RESOURCE_EXHAUSTED, which tells its client that it had no effect, unless it had one. "No leader" sends nobody away: during
    /// an election all members say so, and all clients would reconnect at once.
    /// </remarks>
    public static (Status Status, bool SendsAway) Of(Status failure, bool isStream, bool hasWritten) => failure switch
    {
        { Detail: MemoryBudget.ShortageText or MemoryBudget.LostResponseText } when hasWritten =>
            (new Status(StatusCode.Unavailable, MemoryBudget.LostResponseText), false),
        { Detail: MemoryBudget.ShortageText, StatusCode: StatusCode.ResourceExhausted } when isStream =>
            (new Status(StatusCode.Unavailable, failure.Detail), true),
        _ => (failure, isStream && IsAboutThisMember(failure)),
    };

    private static bool IsAboutThisMember(Status failure) => failure.StatusCode == StatusCode.Unavailable
        && (EtcdErrors.KindOf(failure.Detail) == EtcdErrorKind.MemberDiverged
            || failure.Detail.EndsWith(EtcdErrors.SpaceWaitText, StringComparison.Ordinal));
}
