using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Backup.Archive;

/// <summary>
/// Users, roles and members as lines of text: what each is called, a tab, and all else. A watch does not tell them, so a
/// restore can only say what was changed after its snapshot.
/// </summary>
internal static class AdministrationText
{
    private const string Members = "member ";

    /// <summary>A quoted name has none.</summary>
    private const char Separator = '\t';

    public static string Describe(Member member) => $"{Members}{member.ID:x}{Separator}"
        + $"{(member.Name.Length > 0 ? GoText.Quote(member.Name) : "not started")}, {string.Join(' ', member.PeerURLs)}"
        + (member.IsLearner ? ", a learner" : "");

    public static string Describe(bool isEnabled) => $"authentication{Separator}{(isEnabled ? "on" : "off")}";

    public static string DescribeUser(string name, IEnumerable<string> roles) =>
        $"user {GoText.Quote(name)}{Separator}{Join("role", roles.Select(GoText.Quote).Order(StringComparer.Ordinal))}";

    public static string DescribeRole(string name, IEnumerable<Permission> permissions) =>
        $"role {GoText.Quote(name)}{Separator}{Join("permission", permissions.Select(Describe))}";

    public static bool IsMember(string line) => line.StartsWith(Members, StringComparison.Ordinal);

    /// <summary>What must be done to get from one state to a later one, a line for each.</summary>
    public static IReadOnlyList<string> Compare(Administration before, Administration after)
    {
        Dictionary<string, string> old = Parse(before), present = Parse(after);
        List<string> changes =
        [
            .. present.Where(pair => !old.ContainsKey(pair.Key)).Select(pair => $"{pair.Key} was added ({pair.Value})"),
            .. old.Where(pair => !present.ContainsKey(pair.Key)).Select(pair => $"{pair.Key} was removed"),
            .. present.Where(pair => old.TryGetValue(pair.Key, out string? value) && value != pair.Value)
                .Select(pair => $"{pair.Key} was changed from ({old[pair.Key]}) to ({pair.Value})"),
        ];
        if (before.AuthRevision != after.AuthRevision && changes.All(IsMember))
        {
            changes.Add("a user or a role was changed in a way that does not show, such as a new password");
        }

        return changes;
    }

    private static string Join(string kind, IEnumerable<string> items) =>
        string.Join(", ", items) is { Length: > 0 } all ? $"{kind}s: {all}" : $"no {kind}";

    private static string Describe(Permission permission)
    {
        string key = GoText.Quote(permission.Key.Span);
        string range = permission.RangeEnd.Span switch
        {
            [] => key,
            [0] => $"from {key}",
            var end => $"{key} to {GoText.Quote(end)}",
        };
        return $"{permission.PermType.ToString().ToLowerInvariant()} {range}";
    }

    private static Dictionary<string, string> Parse(Administration state) => state.Lines
        .Select(line => line.Split(Separator, 2)).ToDictionary(parts => parts[0], parts => parts[^1]);
}
