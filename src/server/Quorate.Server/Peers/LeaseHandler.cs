using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Leases;
using Quorate.Server.Replication;
using static Quorate.Server.Peers.PeerHttp;

namespace Quorate.Server.Peers;

/// <summary>Requests about leases that followers forward to the leader (spec 04 §4.6).</summary>
internal sealed class LeaseHandler(IMember member)
{
    public async Task RenewLeaseAsync(HttpContext context)
    {
        if (await ReadLeaseBodyAsync(context) is not { } body)
        {
            return;
        }

        try
        {
            LeaseKeepAliveRequest request = LeaseKeepAliveRequest.Parser.ParseFrom(body);
            long? ttl = await member.RenewLocalLeaseAsync(request.ID, context.RequestAborted);
            if (ttl is null)
            {
                await ErrorAsync(context, 404, "lease not found");
                return;
            }

            await WriteProtobufAsync(context, new LeaseKeepAliveResponse { ID = request.ID, TTL = ttl.Value });
        }
        catch (InvalidProtocolBufferException)
        {
            await ErrorAsync(context, 400, "error unmarshalling request");
        }
        catch (NotPrimaryException error)
        {
            await ErrorAsync(context, 400, error.Message);
        }
        catch (EtcdException)
        {
            await ErrorAsync(context, 408, "waiting for node to catch up its applied index has timed out");
        }
    }

    public async Task LeaseTimeToLiveAsync(HttpContext context)
    {
        if (await ReadLeaseBodyAsync(context) is not { } body)
        {
            return;
        }

        try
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
        }
        catch (InvalidProtocolBufferException)
        {
            await ErrorAsync(context, 400, "error unmarshalling request");
        }
        catch (NotPrimaryException error)
        {
            await ErrorAsync(context, 500, error.Message);
        }
        catch (EtcdException)
        {
            await ErrorAsync(context, 408, "waiting for node to catch up its applied index has timed out");
        }
    }

    private static async Task<byte[]?> ReadLeaseBodyAsync(HttpContext context)
    {
        if (context.Request.Method != "POST")
        {
            await ErrorAsync(context, 405, "Method Not Allowed");
            return null;
        }

        try
        {
            return await ReadBodyAsync(context, MaxSmallBody);
        }
        catch (BadHttpRequestException)
        {
            await ErrorAsync(context, 413, "request body too large");
        }

        return null;
    }

    private static async Task WriteProtobufAsync(HttpContext context, IMessage message)
    {
        context.Response.ContentType = "application/protobuf";
        await context.Response.Body.WriteAsync(message.ToByteArray(), context.RequestAborted);
    }
}
