using Quorate.Protocol.Transport;

namespace Quorate.Client.Members;

/// <summary>How the voters protect their ports, which a new member must do in the same way.</summary>
internal readonly record struct ClusterSecurity(bool HasSecret, bool ClientsUseTls, bool PeersUseTls)
{
    public static ClusterSecurity Of(IReadOnlyList<MemberObservation> voters) => new(
        voters.Any(voter => voter.Secret is not null),
        voters.SelectMany(voter => voter.ClientUrls).Any(ClientEndpoint.IsHttps),
        voters.SelectMany(voter => voter.PeerUrls).Any(ClientEndpoint.IsHttps));
}
