using Grpc.Core;
using Quorate.Protocol;

namespace Quorate;

/// <summary>An error from etcd, with its gRPC status code and exact text, or the reason why no member answered.</summary>
/// <param name="innerException">The exception of the connection or the call; null if no other exception caused this one.</param>
public class EtcdException(StatusCode code, string message, Exception? innerException) : Exception(message, innerException)
{
    public EtcdException(StatusCode code, string message)
        : this(code, message, null)
    {
    }

    public StatusCode Code => code;

    /// <summary>
    /// The member's own text, such as "etcdserver: permission denied", or the reason why there was no answer. In the errors of a
    /// client, <see cref="Message"/> also names the operation and the member.
    /// </summary>
    public string Detail => base.Message;

    public override string Message => Description ?? Detail;

    /// <summary>Which of etcd's errors this is. Many of them share a <see cref="Code"/>.</summary>
    public EtcdErrorKind Kind => EtcdErrors.KindOf(Detail);

    /// <summary>
    /// Whether the cause is temporary, for example because no member is reachable, there is no leader, or the time limit was
    /// exceeded. The same call may succeed later. Check <see cref="MayHaveHappened"/> before you repeat a write.
    /// </summary>
    public bool IsTransient { get; init; } = code is StatusCode.Unavailable or StatusCode.DeadlineExceeded;

    /// <summary>
    /// Whether a write may have been applied although the call failed, for example because it was sent but no answer arrived.
    /// Only a read can tell. False for reads, and for writes that were certainly not applied.
    /// </summary>
    public bool MayHaveHappened { get; init; }

    /// <summary>
    /// The cause in plain words and what to do about it, if the member says more than etcd's text; otherwise null. It is meant
    /// for people, and its wording may change.
    /// </summary>
    public string? Advice { get; init; }

    /// <summary>
    /// If a limit of writes or read bytes per second has refused the call, the time after which that member has room for it,
    /// unless other calls of the user take the room first. It is null for all other errors, and for a limit of 0.
    /// </summary>
    public TimeSpan? RetryAfter => LimitErrorText.WaitOf(Detail);

    /// <summary>The gRPC trailer in which a member sends <see cref="Advice"/>, as UTF-8.</summary>
    public const string AdviceTrailer = "quorate-advice-bin";

    /// <summary>The <see cref="Detail"/> with its circumstances; null if they are not known, or not wanted.</summary>
    internal string? Description { get; set; }

    /// <summary>Returns the trailers that carry advice to the client.</summary>
    internal static Grpc.Core.Metadata TrailersOf(string? advice) =>
        advice is null ? Grpc.Core.Metadata.Empty : new() { { AdviceTrailer, System.Text.Encoding.UTF8.GetBytes(advice) } };
}
