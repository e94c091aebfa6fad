using System.Net;
using System.Text;
using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Etcdctl.Browser;

/// <summary>
/// Fetches a member's HTTP documents, such as its metrics. It stays with one member while that responds, because the
/// web console's pages compute rates from consecutive values, which must come from the same member.
/// </summary>
internal sealed class MemberHttpFetcher(ClusterConnection client)
{
    private EndpointAddress? _address;

    /// <summary>
    /// Returns the document at a path, or the reason why there is none. The status is "not found" only if the member lacks the
    /// document, or the console's pages do not use that path.
    /// </summary>
    public async Task<(HttpStatusCode Status, byte[] Body)> GetAsync(string path, CancellationToken stop)
    {
        for (bool mayRetry = true; path is "/metrics" or "/quorate/load" or "/quorate/revisions"; mayRetry = false)
        {
            try
            {
                await client.AuthenticateAsync(null, stop);
                EndpointAddress address = _address ??=
                    (await client.Endpoints.NextAsync(new Deadline(client.Options, client.Options.CallTimeout), stop)).Address;
                return (HttpStatusCode.OK, await MemberHttp.GetAsync(client, address, path, stop));
            }
            catch (HttpRequestException error) when (error.StatusCode is { } status)
            {
                if (status != HttpStatusCode.Unauthorized || !mayRetry || !client.ForgetToken())
                {
                    return (status, Encoding.UTF8.GetBytes(error.Message));
                }
            }
            catch (Exception error)
                when (error is HttpRequestException or OperationCanceledException or RpcException or EtcdException)
            {
                _address = null;
                return (HttpStatusCode.BadGateway, Encoding.UTF8.GetBytes(CallFailure.Reason(error)));
            }
        }

        return (HttpStatusCode.NotFound, []);
    }
}
