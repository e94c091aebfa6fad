using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Backup.Archive;

/// <summary>
/// Describes users, roles and members as lines of text. Each line has the name of the object, a tab, and its properties. A watch
/// does not report changes of these objects, so a backup reads them at intervals and compares the lines.
/// </summary>
internal static class AuthAndMembersText
{
    private const string Members = "member ";
    private const string Users = "user ";

    /// <summary>The maximum length in characters of a name or key after quoting. A longer one is abbreviated.</summary>
    private const int MaxQuoted = 100;

    /// <summary>Separates the name from the properties in a line. A quoted name never contains a tab.</summary>
    private const char Separator = '\t';

    public static string Describe(Member member) => $"{Members}{member.ID:x}{Separator}"
        + $"{(member.Name.Length > 0 ? Quote(member.Name) : "not started")}, {string.Join(' ', member.PeerURLs)}"
        + (member.IsLearner ? ", a learner" : "");

    public static string Describe(bool isEnabled) => $"authentication{Separator}{(isEnabled ? "on" : "off")}";

    public static string DescribeUser(string name, IEnumerable<string> roles) =>
        $"{Users}{Quote(name)}{Separator}{Join("role", roles.Select(Quote).Order(StringComparer.Ordinal))}";

    public static string DescribeRole(string name, IEnumerable<Permission> permissions) =>
        $"role {Quote(name)}{Separator}{Join("permission", permissions.Select(Describe))}";

    public static bool IsMember(string line) => line.StartsWith(Members, StringComparison.Ordinal);

    public static ByteString Digest(AuthAndMembers state) => Digest(state, state.Lines);

    /// <summary>
    /// Returns a digest of users, roles and the auth state, which changes of the cluster's members do not affect.
    /// </summary>
    public static ByteString AccountsDigest(AuthAndMembers state) => Digest(state, state.Lines.Where(line => !IsMember(line)));

    /// <summary>
    /// Whether passwords may have changed unnoticed: the cluster has users, but reports no auth revision, as in etcd 3.4. The
    /// lines contain no passwords, so that revision is the only sign of a new one.
    /// </summary>
    public static bool HidesPasswordChanges(AuthAndMembers state) =>
        state.AuthRevision == 0 && state.Lines.Any(line => line.StartsWith(Users, StringComparison.Ordinal));

    /// <summary>
    /// Describes how users, roles and the auth setting have changed from one state to a later one, with a line for each change.
    /// Changes of members are left out.
    /// </summary>
    public static IReadOnlyList<string> Compare(AuthAndMembers before, AuthAndMembers after)
    {
        Dictionary<string, string> old = Parse(before), present = Parse(after);
        List<string> changes =
        [
            .. present.Where(pair => !old.ContainsKey(pair.Key)).Select(pair => $"{pair.Key} was added ({pair.Value})"),
            .. old.Where(pair => !present.ContainsKey(pair.Key)).Select(pair => $"{pair.Key} was removed"),
            .. present.Where(pair => old.TryGetValue(pair.Key, out string? value) && value != pair.Value)
                .Select(pair => $"{pair.Key} was changed from ({old[pair.Key]}) to ({pair.Value})"),
        ];
        if (before.AuthRevision != after.AuthRevision)
        {
            changes.Add(changes.Count == 0
                ? "a user or a role was changed in a way that does not show, such as a new password"
                : "a user may also have got a new password, which does not show");
        }

        return changes;
    }

    private static ByteString Digest(AuthAndMembers state, IEnumerable<string> lines)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes($"{state.AuthRevision}"));
        foreach (string line in lines.DefaultIfEmpty(""))
        {
            hash.AppendData(Encoding.UTF8.GetBytes($"\n{line}"));
        }

        return ByteString.CopyFrom(hash.GetHashAndReset(), 0, sizeof(long));
    }

    private static string Quote(string name) => Quote(Encoding.UTF8.GetBytes(name));

    /// <summary>
    /// Quotes a name or a key. A long one is shortened to its beginning and a digest, so that the lines take less memory than a
    /// member needs for the same users and roles. Nothing is lost by that, because a restore takes users and roles from a
    /// snapshot and never from these lines.
    /// </summary>
    private static string Quote(ReadOnlySpan<byte> text)
    {
        if (text.Length <= MaxQuoted && GoText.Quote(text) is { Length: <= MaxQuoted } whole)
        {
            return whole;
        }

        string start = GoText.Quote(text[..Math.Min(text.Length, MaxQuoted)]);
        int length = Math.Min(start.Length - 1, MaxQuoted / 2);
        length -= char.IsLowSurrogate(start[length]) ? 1 : 0;
        return $"{start[..length]}...\" ({Convert.ToHexStringLower(SHA256.HashData(text), 0, 12)})";
    }

    private static string Join(string kind, IEnumerable<string> items) =>
        string.Join(", ", items) is { Length: > 0 } all ? $"{kind}s: {all}" : $"no {kind}";

    private static string Describe(Permission permission)
    {
        string key = Quote(permission.Key.Span);
        string range = permission.RangeEnd.Span switch
        {
            [] => key,
            [0] => $"from {key}",
            var end => $"{key} to {Quote(end)}",
        };
        return $"{permission.PermType.ToString().ToLowerInvariant()} {range}";
    }

    private static Dictionary<string, string> Parse(AuthAndMembers state) => state.Lines.Where(line => !IsMember(line))
        .Select(line => line.Split(Separator, 2)).ToDictionary(parts => parts[0], parts => parts[^1]);
}
