namespace Quorate.Client;

/// <summary>The result of adding a member to the cluster. The new member's process has to be started next.</summary>
/// <param name="Members">All members, including the new one.</param>
public sealed record MemberAddition(MemberInfo Member, IReadOnlyList<MemberInfo> Members)
{
    /// <summary>
    /// Returns the value of the flag <c>--initial-cluster</c> for the new member. Start it also with
    /// <c>--initial-cluster-state existing</c>.
    /// </summary>
    /// <param name="name">The value of the flag <c>--name</c> for the new member.</param>
    public string InitialCluster(string name)
    {
        MemberInfo[] others = [.. Members.Where(member => member.Id != Member.Id)];
        return string.Join(',', Members.SelectMany(member =>
            member.PeerUrls.Select(url => $"{(member.Id == Member.Id ? name : NameOf(member))}={url}")));

        // In --initial-cluster, entries with the same name count as one member, so a duplicate name is replaced by the id. That
        // does no harm, because a joining member identifies the others by their URLs.
        string NameOf(MemberInfo member) =>
            member.Name == name || others.Count(other => other.Name == member.Name) > 1 ? member.IdText : member.Name;
    }

    public bool Equals(MemberAddition? other) =>
        other is not null && Member == other.Member && Members.SequenceEqual(other.Members);

    public override int GetHashCode() => Member.GetHashCode();

    public override string ToString() =>
        $"{nameof(MemberAddition)} {{ Member = {Member}, Members = [{string.Join(", ", Members)}] }}";
}
