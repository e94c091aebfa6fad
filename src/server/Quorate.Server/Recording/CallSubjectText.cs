using System.Text;
using Google.Protobuf;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;

namespace Quorate.Server.Recording;

/// <summary>
/// Describes what a call was about, apart from its keys, for example which user or lease. It copies only the fields that are
/// listed here explicitly, so that no password or value can get into a record.
/// </summary>
internal static class CallSubjectText
{
    /// <summary>The maximum length of a description, in characters.</summary>
    public const int MaxText = 256;

    public static string Of(object? request, object? result, AuthStore auth) =>
        request is PutRequest or TxnRequest ? "" : Truncate(Describe(request, result, auth));

    private static string Describe(object? request, object? result, AuthStore auth) => request switch
    {
        LeaseGrantRequest grant => $"lease {(result as LeaseGrantResponse)?.ID ?? grant.ID:x16}, TTL {grant.TTL}s",
        LeaseRevokeRequest revoke => $"lease {revoke.ID:x16}",
        CompactionRequest compaction => $"revision {compaction.Revision}",
        MemberAddRequest add => $"{(add.IsLearner ? "learner" : "voter")} at {HostsOf(add.PeerURLs)}",
        MemberUpdateRequest update => $"member {update.ID:x} at {HostsOf(update.PeerURLs)}",
        MemberRemoveRequest remove => $"member {remove.ID:x}",
        MemberPromoteRequest promote => $"member {promote.ID:x}",
        MoveLeaderRequest move => $"member {move.TargetID:x}",
        AlarmRequest alarm => $"{alarm.Action} {alarm.Alarm}, member {alarm.MemberID:x}".ToLowerInvariant(),
        DowngradeRequest downgrade => $"{downgrade.Action} {downgrade.Version}".ToLowerInvariant().TrimEnd(),

        // Record the name only if such a user exists, because people sometimes type their password in place of their name.
        AuthenticateRequest login => auth.View.Users.ContainsKey(login.Name) ? $"user {login.Name}" : "an unknown user",
        AuthUserAddRequest add => $"user {add.Name}",
        AuthUserDeleteRequest delete => $"user {delete.Name}",
        AuthUserChangePasswordRequest change => $"user {change.Name}",
        AuthUserGrantRoleRequest grant => $"user {grant.User}, role {grant.Role}",
        AuthUserRevokeRoleRequest revoke => $"user {revoke.Name}, role {revoke.Role}",
        AuthRoleAddRequest add => $"role {add.Name}",
        AuthRoleDeleteRequest delete => $"role {delete.Role}",
        AuthRoleGrantPermissionRequest { Perm: { } granted } grant =>
            $"role {grant.Name}, {granted.PermType.ToString().ToLowerInvariant()} {RangeOf(granted.Key, granted.RangeEnd)}",
        AuthRoleRevokePermissionRequest revoke => $"role {revoke.Role}, {RangeOf(revoke.Key, revoke.RangeEnd)}",
        LimitRequest limits => string.Join(", ", limits.Limits.Take(8).Select(limit =>
            $"{limit.Kind} of {limit.Subject.ToStringUtf8()}{(limit.HasMax ? $" = {limit.Max}" : "")}")),
        _ => "",
    };

    /// <summary>
    /// Shortens a text that a client has chosen to at most <c>MaxText</c> characters, and replaces unpaired surrogates.
    /// </summary>
    public static string Truncate(string text)
    {
        text = text.Length > MaxText ? text[..(MaxText - 3)] + "..." : text;
        return Ascii.IsValid(text) ? text : Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text));
    }

    /// <summary>
    /// Joins URLs with commas. Everything up to the last @ of a URL is left out, because it may contain a password.
    /// </summary>
    private static string HostsOf(IEnumerable<string> urls) =>
        string.Join(',', urls.Select(url => url[(url.LastIndexOf('@') + 1)..]));

    private static string RangeOf(ByteString key, ByteString end) =>
        end.IsEmpty ? key.ToStringUtf8() : $"[{key.ToStringUtf8()}, {end.ToStringUtf8()})";
}
