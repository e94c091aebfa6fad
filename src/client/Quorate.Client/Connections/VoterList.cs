using Google.Protobuf.Collections;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Connections;

/// <summary>The client URLs of the voters, as one member has listed them.</summary>
/// <param name="Urls">
/// The well-formed URLs that belong to one voter each. A URL that several members advertise is left out, because it is the
/// address of a load balancer, or localhost, and says nothing about where a member is.
/// </param>
/// <param name="ListsSender">False if the member that has sent the list was removed from the cluster.</param>
internal sealed record VoterList(ulong ClusterId, ulong Term, string[] Urls, bool ListsSender)
{
    /// <summary>Returns null if a response lists no members or has no cluster ID, like that of a gRPC proxy.</summary>
    public static VoterList? Of<TResponse>(TResponse response) => response switch
    {
        MemberListResponse list => Of(list.Header, list.Members),
        MemberPromoteResponse promotion => Of(promotion.Header, promotion.Members),
        MemberRemoveResponse removal => Of(removal.Header, removal.Members),
        RpcException error => Of(VoterTrailer.Read(error.Trailers)),
        _ => null,
    };

    private static VoterList? Of(ResponseHeader? header, RepeatedField<Member> members)
    {
        if (header is not { ClusterId: not 0 } || members.Count == 0)
        {
            return null;
        }

        IEnumerable<string> urls = members
            .SelectMany(member => member.ClientURLs.Distinct().Select(url => (Url: url, member.IsLearner)))
            .GroupBy(each => each.Url).Where(owners => owners.ToArray() is [{ IsLearner: false }]).Select(owners => owners.Key)
            .Where(url => Protocol.Transport.ClientEndpoint.GetValidationError(url) is null);
        return new VoterList(header.ClusterId, header.RaftTerm, [.. urls.Order(StringComparer.Ordinal)],
            members.Any(member => member.ID == header.MemberId));
    }
}
