using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Health;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Network;

/// <summary>Answers status, membership and MoveLeader requests in the simulation, in place of the real gRPC services.</summary>
internal static class MemberServices
{
    /// <summary>Returns null if this class does not handle the type of the request.</summary>
    public static async Task<IMessage?> AnswerAsync(Member member, IMessage request, ResponseHeader header,
        CancellationToken cancellation)
    {
        switch (request)
        {
            case HealthCheckRequest:
                return new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.Serving };
            case StatusRequest:
                return StatusOf(member, header);
            case ContactListRequest:
                return new ContactListResponse(member.Report) { Header = header };
            case MemberListRequest list:
                await (list.Linearizable ? member.ReadBarrierAsync(cancellation) : default);
                header.RaftTerm = member.Term;
                return new MemberListResponse { Header = header, Members = { member.Cluster.Sorted.Select(ToMessage) } };
            case MemberAddRequest add:
                ClusterMember added = await member.AddMemberAsync([.. add.PeerURLs], add.IsLearner, cancellation);
                return new MemberAddResponse { Header = header, Member = ToMessage(added) };
            case MemberPromoteRequest promote:
                await member.PromoteMemberAsync(promote.ID, null, cancellation);
                return new MemberPromoteResponse { Header = header };
            case MemberRemoveRequest remove:
                await member.RemoveMemberAsync(remove.ID, cancellation);
                return new MemberRemoveResponse { Header = header };
            case MoveLeaderRequest move:
                await member.MoveLeaderAsync(move.TargetID, cancellation);
                return new MoveLeaderResponse();
            default:
                return null;
        }
    }

    private static StatusResponse StatusOf(Member member, ResponseHeader header)
    {
        header.RaftTerm = member.Term;
        return new StatusResponse
        {
            Header = header,
            Version = member.AdvertisedVersion,
            Leader = member.LeaderId,
            RaftIndex = member.CommittedIndex,
            RaftAppliedIndex = member.AppliedIndex,
            IsLearner = member.IsLearner,
        };
    }

    private static Protocol.Member ToMessage(ClusterMember member) => new()
    {
        ID = member.Id,
        Name = member.Name,
        IsLearner = member.IsLearner,
        PeerURLs = { member.PeerUrls },
        ClientURLs = { member.ClientUrls },
    };
}
