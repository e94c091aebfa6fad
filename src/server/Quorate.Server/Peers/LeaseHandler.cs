using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Leases;
using Quorate.Replication.Requests;
using Quorate.Server.Replication;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>Handles the lease renewals and TTL queries that followers forward to the leader over HTTP (spec 04 §4.6).</summary>
internal sealed class LeaseHandler(IMember member)
{
    private const string Malformed = "error unmarshalling request";

    /// <summary>The most bytes per write. The connection buffers a whole write, and a lease may have very many keys.</summary>
    private const int MaxPiece = 60 * 1024;

    public Task RenewLeaseAsync(HttpContext context) => ServeAsync(context, notLeaderStatus: 400, async body =>
    {
        LeaseKeepAliveRequest request = LeaseKeepAliveRequest.Parser.ParseFrom(body);
        long? ttl = await member.RenewLocalLeaseAsync(request.ID, context.RequestAborted);
        if (ttl is null)
        {
            await ErrorAsync(context, 404, "lease not found");
            return;
        }

        await WriteProtobufAsync(context, new LeaseKeepAliveResponse { ID = request.ID, TTL = ttl.Value });
    });

    public Task RenewLeasesAsync(HttpContext context) => ServeAsync(context, notLeaderStatus: 400, async body =>
    {
        if (RenewalBatch.Decode(body) is not { } ids)
        {
            await ErrorAsync(context, 400, Malformed);
            return;
        }

        long[] ttls = await member.RenewLocalLeasesAsync(ids, context.RequestAborted);
        await WriteAsync(context, "application/octet-stream", RenewalBatch.Encode(ttls));
    });

    public Task LeaseTimeToLiveAsync(HttpContext context) => ServeAsync(context, notLeaderStatus: 500, async body =>
    {
        LeaseTimeToLiveRequest request = LeaseInternalRequest.Parser.ParseFrom(body).LeaseTimeToLiveRequest
            ?? new LeaseTimeToLiveRequest();
        LeaseTimeToLiveResponse response = await member.LocalLeaseTimeToLiveAsync(request.ID, request.Keys,
            context.RequestAborted);
        if (response.TTL == -1 && response.GrantedTTL == 0)
        {
            await ErrorAsync(context, 404, "lease not found");
            return;
        }

        response.Header = new ResponseHeader();
        await WriteProtobufAsync(context, new LeaseInternalResponse { LeaseTimeToLiveResponse = response });
    });

    private static async Task ServeAsync(HttpContext context, int notLeaderStatus, Func<byte[], Task> respond)
    {
        if (context.Request.Method != "POST")
        {
            await ErrorAsync(context, 405, "Method Not Allowed");
            return;
        }

        try
        {
            await respond(await ReadBodyAsync(context, MaxSmallBody));
        }
        catch (BadHttpRequestException)
        {
            await ErrorAsync(context, 413, "request body too large");
        }
        catch (InvalidProtocolBufferException)
        {
            await ErrorAsync(context, 400, Malformed);
        }
        catch (NotPrimaryException error)
        {
            await ErrorAsync(context, notLeaderStatus, error.Message);
        }
        catch (EtcdException)
        {
            await ErrorAsync(context, 408, "waiting for node to catch up its applied index has timed out");
        }
    }

    private static Task WriteProtobufAsync(HttpContext context, IMessage message) =>
        WriteAsync(context, "application/protobuf", message.ToByteArray());

    private static async Task WriteAsync(HttpContext context, string type, byte[] body)
    {
        (context.Response.ContentType, context.Response.ContentLength) = (type, body.Length);
        for (int start = 0; start < body.Length; start += MaxPiece)
        {
            ReadOnlyMemory<byte> piece = body.AsMemory(start, Math.Min(MaxPiece, body.Length - start));
            await context.Response.Body.WriteAsync(piece, context.RequestAborted);
        }
    }
}
