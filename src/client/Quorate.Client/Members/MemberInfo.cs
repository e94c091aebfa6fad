using System.Globalization;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>A member of a cluster. Equality compares all properties, and the lists of URLs by their contents.</summary>
public sealed record MemberInfo(ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls,
    bool IsLearner)
{
    /// <summary>Whether the process of the member has joined the cluster. Until then, the member has no name.</summary>
    public bool IsStarted => Name.Length > 0;

    /// <summary>The id in hexadecimal, as in the output and the arguments of etcdctl.</summary>
    public string IdText => Id.ToString("x", CultureInfo.InvariantCulture);

    public bool Equals(MemberInfo? other) => other is not null && Id == other.Id && Name == other.Name
        && IsLearner == other.IsLearner && PeerUrls.SequenceEqual(other.PeerUrls) && ClientUrls.SequenceEqual(other.ClientUrls);

    public override int GetHashCode() => HashCode.Combine(Id, Name, IsLearner);

    /// <summary>Returns all values, with the id in hexadecimal.</summary>
    public override string ToString() => $"{nameof(MemberInfo)} {{ Id = {IdText}, Name = {Name}, "
        + $"PeerUrls = [{string.Join(", ", PeerUrls)}], ClientUrls = [{string.Join(", ", ClientUrls)}], "
        + $"IsLearner = {IsLearner} }}";

    internal static MemberInfo Of(Member member) =>
        new(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner);
}
