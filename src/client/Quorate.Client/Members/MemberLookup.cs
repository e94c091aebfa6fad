using System.Globalization;

namespace Quorate.Client.Members;

/// <summary>Finds the members that a text stands for: an id in hexadecimal, or else a name.</summary>
internal static class MemberLookup
{
    /// <summary>
    /// Ids are printed without leading zeros, and all but one in 4,096 have at least this many hexadecimal digits.
    /// </summary>
    private const int UsualIdLength = 14;

    /// <summary>Whether a text counts as an id even if no member has it. Shorter ones, such as "db1", may be names.</summary>
    public static bool IsId(string text) => text.Length >= UsualIdLength && ParseId(text) is not null;

    /// <summary>
    /// Returns the member whose id is the text, if there is one. If not, returns all members with that name, or none if the text
    /// is long enough to count as an id (see <c>IsId</c>).
    /// </summary>
    public static MemberInfo[] Find(IReadOnlyList<MemberInfo> members, string text)
    {
        MemberInfo[] withId = [.. members.Where(member => member.Id == ParseId(text))];
        return withId.Length > 0 || IsId(text) ? withId : [.. members.Where(member => member.IsStarted && member.Name == text)];
    }

    public static bool IsIdOf(MemberInfo member, string text) => member.Id == ParseId(text);

    public static string DescribeDuplicates(IReadOnlyList<MemberInfo> namesakes) =>
        $"{namesakes.Count} members are named {namesakes[0].Name}, so give the ID of one: "
        + string.Join(", ", namesakes.Select(member => $"{member.IdText} at {string.Join(',', member.PeerUrls)}"));

    public static string DescribeUnknown(IReadOnlyList<MemberInfo> members, string text) =>
        $"no member has the name or ID {text}; the members are "
        + string.Join(", ", members.Select(member => member.IsStarted ? member.Name : $"{member.IdText} (not started)"));

    public static ulong? ParseId(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : null;
}
