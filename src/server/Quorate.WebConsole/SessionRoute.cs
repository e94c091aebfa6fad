using System.Text.Json.Nodes;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.WebConsole;

/// <summary>
/// Tells a page who its user is, and whether the cluster has a leader. The route works without a login, because nobody can log in
/// while there is no leader.
/// </summary>
internal static class SessionRoute
{
    public static async Task<JsonObject> DescribeAsync(ConsoleCall call)
    {
        var session = new JsonObject
        {
            ["lacksLeader"] = await LacksLeaderAsync(call.Client, call.Cancellation),
            ["isRoot"] = await call.Caller.IsRootAsync(),
            ["maxImportBytes"] = ImportRoute.MaxFileBytes,
        };
        if (call.Caller.Flags is { } flags)
        {
            session["canLogIn"] = false;
            session["user"] = call.Client.Options.User ?? "";
            session["certifiedUser"] = CertifiedUserOf(call.Client.Options);
            session["endpoints"] = string.Join(',', call.Client.Options.Endpoints);
            session["flags"] = HealthVerdictJson.Texts(flags);
        }

        return session;
    }

    /// <summary>Returns the name in the client's certificate; empty if there is none, or a token names the user.</summary>
    private static string CertifiedUserOf(EtcdClientOptions options) =>
        options is { Token: null, Tls: FileTlsOptions { Client.Own: { } own } }
            ? CertifiedName.Of(own.Read().TargetCertificate).Text : "";

    /// <summary>
    /// Whether the endpoint that the client would call next reports that it has no leader. After such a report, the other
    /// endpoints are checked, so that the client can switch to one that has a leader, and the endpoint that it chooses then
    /// decides. If the check fails with a gRPC error, the result is false.
    /// </summary>
    public static async Task<bool> LacksLeaderAsync(EtcdClient client, CancellationToken cancellation)
    {
        try
        {
            var deadline = new Deadline(client.Options, client.Options.CallTimeout);
            Endpoint endpoint = await client.Connection.Endpoints.NextAsync(deadline, cancellation);
            await endpoint.CheckAsync();
            if (endpoint.LacksLeader)
            {
                await client.Connection.Endpoints.CheckOthersAsync(endpoint);
                endpoint = await client.Connection.Endpoints.NextAsync(deadline, cancellation);
            }

            return endpoint.LacksLeader;
        }
        catch (RpcException)
        {
            return false;
        }
    }
}
