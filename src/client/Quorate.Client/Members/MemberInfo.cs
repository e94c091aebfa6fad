using System.Globalization;

namespace Quorate.Client;

/// <summary>A member of a cluster.</summary>
public sealed record MemberInfo(ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls,
    bool IsLearner)
{
    /// <summary>Whether the process of the member has joined the cluster. Until then, the member has no name.</summary>
    public bool IsStarted => Name.Length > 0;

    /// <summary>The id in hexadecimal, as in the output and the arguments of etcdctl.</summary>
    public string IdText => Id.ToString("x", CultureInfo.InvariantCulture);
}
