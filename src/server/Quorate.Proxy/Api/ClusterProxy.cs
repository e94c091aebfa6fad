using Grpc.Core;
using Quorate.Protocol;
using Quorate.Proxy.Naming;

namespace Quorate.Proxy.Api;

/// <summary>
/// The cluster service of the proxy. The list of members shows the registered proxies. Changes of members are forwarded to the
/// cluster.
/// </summary>
internal sealed class ClusterProxy(Upstream upstream, Registration registration) : Cluster.ClusterBase
{
    public override async Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context)
    {
        var response = new MemberListResponse();
        foreach ((string name, string url) in await registration.ListAsync(context.CancellationToken).ConfigureAwait(false))
        {
            response.Members.Add(new Member { Name = name, ClientURLs = { url } });
        }

        return response;
    }

    public override Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.MemberAddAsync(request, options));

    public override Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.MemberRemoveAsync(request, options));

    public override Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.MemberUpdateAsync(request, options));

    public override Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.MemberPromoteAsync(request, options));

    private Task<T> CallAsync<T>(ServerCallContext context, Func<Cluster.ClusterClient, CallOptions, AsyncUnaryCall<T>> call) =>
        upstream.CallAsync(context, (calls, options) => call(new Cluster.ClusterClient(calls), options));
}
