namespace Quorate.Client;

/// <summary>The result of adding a member. Its process has to be started next.</summary>
/// <param name="Members">All members, including the new one.</param>
public sealed record MemberAddition(MemberInfo Member, IReadOnlyList<MemberInfo> Members)
{
    /// <summary>
    /// Returns the value of the flag <c>--initial-cluster</c> for the new member. Start it also with
    /// <c>--initial-cluster-state existing</c>.
    /// </summary>
    /// <param name="name">The value of the flag <c>--name</c> for the new member.</param>
    public string InitialCluster(string name) => string.Join(',', Members.SelectMany(member =>
        member.PeerUrls.Select(url => $"{(member.Id == Member.Id ? name : member.Name)}={url}")));
}
