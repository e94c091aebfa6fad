using Grpc.Core;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Member = Quorate.Protocol.Member;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Server.Api.Calls;

/// <summary>Adds the <see cref="VoterTrailer"/> to the error with which a stopping member ends a stream.</summary>
internal sealed class FarewellList(ServiceContext services)
{
    /// <summary>Thousands of streams end at once, so they share the trailers for as long as the membership is the same.</summary>
    private volatile Encoded? _last;

    /// <summary>Leaves other errors unchanged, and those for a caller who could not have listed the members.</summary>
    public Exception AddTo(Exception error, ServerCallContext call)
    {
        if (error is not RpcException { Status: var status } || status.Detail != EtcdErrors.ServerStopped.Message
            || (services.Member.Auth.IsEnabled && ServiceContext.OriginOf(call).User.Length == 0))
        {
            return error;
        }

        (ClusterView view, ulong term) = (services.Member.Cluster, services.Member.Term);
        if (_last is not { } last || !ReferenceEquals(last.View, view) || last.Term != term)
        {
            var list = new MemberListResponse { Header = services.Header(0) };
            list.Members.AddRange(view.Sorted.Select(member =>
                new Member { ID = member.Id, IsLearner = member.IsLearner, ClientURLs = { member.ClientUrls } }));
            _last = last = new Encoded(view, term, VoterTrailer.Of(list));
        }

        return new RpcException(status, last.Trailers);
    }

    private sealed record Encoded(ClusterView View, ulong Term, Metadata Trailers);
}
