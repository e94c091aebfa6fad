namespace Quorate.Replication.Running;

/// <summary>
/// Handles auth tokens that are newer than this member's state. A client may log in at one member, and present its token to
/// another that has not applied the login yet. The index in a token is that of the entry before the login (spec 03 §6.4), so even
/// a member that has applied this index may not know the token.
/// </summary>
internal static class AuthTokenBarrier
{
    /// <summary>Whether a token is unknown here, and may come from a login that this member has not applied yet.</summary>
    public static bool MayLackLogin(this Member member, string? token) =>
        token is not null && member.Auth.IndexOfToken(token) is > 0 and ulong index && index >= member.AppliedIndex
        && member.Auth.UserOfToken(token) is null;

    /// <summary>Completes when this member knows the token, if any member has issued it.</summary>
    public static ValueTask CatchUpWithLoginAsync(this Member member, string? token, CancellationToken cancellation) =>
        member.MayLackLogin(token) ? member.ReadBarrierAsync(cancellation) : ValueTask.CompletedTask;
}
