using Quorate.Protocol.Verdicts;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// The concerns about limits that are reached. Their texts have no figure that changes, so those of all members are equal. A
/// verdict therefore lists each only once, and a member can tell which limit a peer's concern is about.
/// </summary>
internal static class LimitConcerns
{
    /// <summary>A member's report has to fit into an HTTP header, so long names are cut.</summary>
    private const int MaxNameLength = 100;

    private static readonly Concern s_hidden = new(ConcernKind.LimitReached, 0,
        "Some users or prefixes are at their limits. `etcdctl limit list` shows yours, and all of them to root and observers");

    public static Concern More { get; } =
        new(ConcernKind.LimitReached, 0, "More prefixes or users are at their limits. `etcdctl limit list` shows all");

    public static Concern Of(StoredLimit role)
    {
        string text = role.SubjectText;
        string name = text.Length > MaxNameLength ? $"{string.Concat(text.EnumerateRunes().Take(MaxNameLength))}..." : text;
        string rest = role.Kind switch
        {
            Kind.Bytes =>
                "bytes, and refuses writes. History counts too, and `etcdctl du` shows how much. Compact it, or raise the limit",
            Kind.Keys => "keys, and refuses new keys and locks. Delete keys, or raise the limit",
            _ => $"{role.KindName}, and has to wait. `etcdctl top` shows what it reads. Read less, or raise the limit",
        };
        return new Concern(ConcernKind.LimitReached, 0,
            $"The {(role.IsOfPrefix ? "prefix" : "user")} \"{name}\" is at its limit of {role.Max} {rest}");
    }

    /// <summary>
    /// Takes the names of limits that a user may not see out of a member's report, and out of those of its peers in it. A text
    /// stays only if it is that of a visible limit, so one that another release words differently is hidden too.
    /// </summary>
    public static void HideFrom(string? user, ContactListResponse report, TenantLimits limits)
    {
        if (limits.MaySeeAll(user))
        {
            return;
        }

        HashSet<string>? visible = null;
        IEnumerable<MemberFinding> all = report.Findings.Concat(report.Contacts.SelectMany(peer => peer.Report?.Findings ?? []));
        foreach (MemberFinding finding in all.Where(each => each.Kind == (int)ConcernKind.LimitReached))
        {
            visible ??= [.. limits.All.Where(limit => limits.MaySee(user, limit.Role)).Select(limit => Of(limit.Role).Text)];
            if (!visible.Contains(finding.Text))
            {
                finding.Text = s_hidden.Text;
            }
        }
    }
}
