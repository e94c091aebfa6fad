namespace Quorate.Client.Members;

/// <summary>Says which voter to replace, and by what.</summary>
/// <param name="Member">The name of the old member, or its id in hexadecimal.</param>
public sealed record MemberReplacement(string Member)
{
    /// <summary>
    /// The peer URLs of the new member. They are needed if the old member is still running and the new one takes its name, and
    /// also if the new member is Go etcd. Without them, the new member adds itself with <c>etcd --join</c>. To keep the old
    /// member's URLs, give its id as <see cref="Member"/>.
    /// </summary>
    public IReadOnlyList<string> NewPeerUrls { get; init; } = [];

    /// <summary>The name of the new member; null to reuse the name of the old member.</summary>
    public string? NewName { get; init; }
}
