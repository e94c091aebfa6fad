using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.WebConsole;

/// <summary>
/// Makes a call at one given member. Its URL may lead to another member, because members can share a URL behind a load balancer.
/// So the call is sent over a connection on which the member has already reported its ID. That connection is never reopened,
/// since a new one could lead elsewhere.
/// </summary>
internal sealed class MemberRelayRoute(ConsoleCall call, JsonTranscodedGrpcMethod method, byte[] request,
    MemberListResponse cluster,
    Member target)
{
    /// <summary>
    /// The number of connections that are opened to one URL in search of the target member. If they lead to several different
    /// wrong members, the URL has a load balancer, and this number is multiplied by the number of members.
    /// </summary>
    private const int MaxRepeats = 8;

    /// <summary>
    /// Before a call that changes something, this many requests on the connection must be answered by the right member. One is
    /// not enough, because some proxies choose a member for each request.
    /// </summary>
    private const int Proofs = 16;

    private readonly List<string> _reasons = [];

    public static async Task<JsonObject> CallAsync(ConsoleCall call)
    {
        var method = JsonTranscodedGrpcMethod.Find(call.Text("path"), call.Caller.IsReadOnly);
        if (method.Grpc.Type != MethodType.Unary || method.Grpc.ServiceName != Maintenance.Descriptor.FullName)
        {
            throw new ArgumentException($"{method.Grpc.Name} cannot be sent to a chosen member");
        }

        ulong id = call.MemberId();
        byte[] request = method.ToRequest(Encoding.UTF8.GetBytes(call.Text("request")));
        MemberListResponse cluster = await MemberRoutes.ReadMembersAsync(call);
        Member target = cluster.Members.FirstOrDefault(member => member.ID == id) ?? throw EtcdErrors.MemberNotFound;
        return await new MemberRelayRoute(call, method, request, cluster, target).CallAsync();
    }

    private async Task<JsonObject> CallAsync()
    {
        ClusterConnection client = call.Client.Connection;
        for (bool isFirst = true; ; isFirst = false)
        {
            await client.AuthenticateAsync(null, call.Cancellation);
            string? token = client.Token;
            try
            {
                return await SearchAsync(token);
            }
            catch (RpcException error) when (ClusterConnection.IsStale(error.Status.Detail))
            {
                // A token expires at each member by itself, and a member that has started from a snapshot does not know earlier
                // ones. Retry once if the client can get a new token. If not, the page can.
                if (!isFirst || !client.ForgetToken(token))
                {
                    throw;
                }
            }
        }
    }

    private async Task<JsonObject> SearchAsync(string? token)
    {
        EtcdClientOptions options = call.Client.Options;
        IEnumerable<string> endpoints = options.Endpoints.Except(cluster.Members.SelectMany(member => member.ClientURLs));
        bool isAtEndpoint = cluster.Header.MemberId == target.ID;
        var callable = new CallableUrls(call.Client.Connection);
        callable.Learn(cluster);
        foreach (string url in isAtEndpoint ? endpoints.Concat(target.ClientURLs) : target.ClientURLs.Concat(endpoints))
        {
            if (callable.FindObstacle(url) is { } obstacle)
            {
                _reasons.Add($"{url} {obstacle}");
            }
            else if (await TryAtAsync(url, DirectMemberCalls.OptionsFor(call.Client.Connection, url) with { Token = token })
                is { } response)
            {
                return response;
            }
        }

        string remedy = call.Caller.Flags is null ? "Open its own console, or use etcdctl console" : "Add it to --endpoints";
        throw new NotRelayedException(
            $"{target.Name} cannot be reached from here: {string.Join("; ", _reasons.Distinct())}. {remedy}");
    }

    /// <summary>
    /// Sends the request to the target member through one URL, and returns the response. Returns null, without having sent it, if
    /// no connection to that URL reliably leads to the target.
    /// </summary>
    private async Task<JsonObject?> TryAtAsync(string url, EtcdClientOptions options)
    {
        HashSet<ulong> others = [];
        string reason = "leads to another member";
        for (int attempt = 0; attempt < MaxRepeats * (others.Count > 1 ? cluster.Members.Count : 1); attempt++)
        {
            await using var connection = new ClusterConnection(options);
            Line line;
            try
            {
                (line, _) = await connection.OpenAsync((calls, with) => new Line(calls, with), call.Cancellation);
                if (await IdentifyAsync(line) is var found && found != target.ID)
                {
                    others.Add(found);
                    continue;
                }

                if (!method.IsRead && !await StaysAsync(line))
                {
                    reason = "spreads the calls of one connection over several members";
                    break;
                }
            }
            catch (RpcException error) when (!ClusterConnection.IsStale(error.Status.Detail))
            {
                call.Cancellation.ThrowIfCancellationRequested();
                reason = $"fails ({CallFailure.Reason(error)})";
                break;
            }

            return await SendAsync(line);
        }

        // If a member serves the console (Flags is null), a URL that is not the target's own is the placeholder address by which
        // that member calls itself. Leave it out, because it would mean nothing to the user.
        if (call.Caller.Flags is not null || target.ClientURLs.Contains(url))
        {
            _reasons.Add($"{url} {reason}");
        }

        return null;
    }

    private async Task<JsonObject> SendAsync(Line line)
    {
        byte[] bytes;
        try
        {
            bytes = await line.Calls.AsyncUnaryCall(method.Grpc, null, line.Options, request);
        }
        catch (RpcException error) when (!ClusterConnection.IsStale(error.Status.Detail))
        {
            throw CallFailure.Explain(error, method.IsRead);
        }

        JsonObject response = JsonNode.Parse(method.ToJson(bytes).Span)!.AsObject();
        if (!await IsFromTargetAsync(response, line))
        {
            throw new EtcdException(StatusCode.FailedPrecondition,
                $"a proxy may have passed the call for {target.Name} to another member");
        }

        return response;
    }

    /// <summary>Some responses have no header, such as that of a defragmentation. Then it asks again who answers here.</summary>
    private async Task<bool> IsFromTargetAsync(JsonObject response, Line line)
    {
        if ((string?)response["header"]?["member_id"] is { } responder)
        {
            return responder == $"{target.ID}";
        }

        try
        {
            return await IdentifyAsync(line) == target.ID;
        }
        catch (RpcException)
        {
            // The call has succeeded, so it must not seem to have failed: for a token that has expired meanwhile, it would be
            // sent again. The earlier responses on this connection have to suffice.
            return true;
        }
    }

    private async Task<bool> StaysAsync(Line line)
    {
        for (int proof = 0; proof < Proofs; proof++)
        {
            if (await IdentifyAsync(line) != target.ID)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns the id of the member that responds; 0 if it belongs to another cluster.</summary>
    private async Task<ulong> IdentifyAsync(Line line)
    {
        EtcdClientOptions options = call.Client.Options;
        StatusResponse status = await new Maintenance.MaintenanceClient(line.Calls).StatusAsync(new StatusRequest(),
            line.Options.WithDeadline(options.UtcNow + (options.CallTimeout ?? options.ConnectTimeout)));
        return status.Header?.ClusterId == cluster.Header.ClusterId ? status.Header.MemberId : 0;
    }

    /// <summary>One open connection, and the call options that carry the caller's token.</summary>
    private sealed record Line(CallInvoker Calls, CallOptions Options);
}
