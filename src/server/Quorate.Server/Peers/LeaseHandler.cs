using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using static Quorate.Server.Peers.PeerHttpHelpers;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Peers;

/// <summary>Handles the lease renewals and TTL queries that followers forward to the leader over HTTP (spec 04 §4.6).</summary>
internal sealed class LeaseHandler(Member member)
{
    private const string Malformed = "error unmarshalling request";
    private const string Protobuf = "application/protobuf";

    /// <summary>Makes lists of keys wait for room. A Go follower forwards as many at once as its clients ask for.</summary>
    private readonly Account _keyLists = new(FairScheduler.Shared,
        new MemoryBudget(() => Math.Max(0, member.Options.Heap.LimitOf(HeapConsumer.Calls)) / 2, member.Options.Time));

    public Task RenewLeaseAsync(HttpContext context) => ServeAsync(context, notLeaderStatus: 400, async body =>
    {
        LeaseKeepAliveRequest request = LeaseKeepAliveRequest.Parser.ParseFrom(body);
        long? ttl = await member.RenewLocalLeaseAsync(request.ID, context.RequestAborted);
        if (ttl is null)
        {
            await ErrorAsync(context, 404, "lease not found");
            return;
        }

        await WriteAsync(context, Protobuf, new LeaseKeepAliveResponse { ID = request.ID, TTL = ttl.Value }.ToByteArray());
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
        LeaseTimeToLiveRequest request = LeaseInternal.DecodeRequest(body);
        int keys = request.Keys ? member.Leases.MeasureKeys(request.ID).Count : 0;

        // A follower gives up after this time. One that has frozen must not hold memory for longer.
        using var limit = new CancellationTokenSource(member.Options.RequestTimeout, member.Options.Time);
        using CancellationTokenRegistration aborting = limit.Token.Register(context.Abort);
        var memory = new CallMemory(_keyLists);
        try
        {
            await memory.AdmitAsync((long)keys * IntPtr.Size).WaitAsync(context.RequestAborted);
            await RespondAsync(context, request);
        }
        finally
        {
            memory.ReleaseAll();
        }
    });

    private async Task RespondAsync(HttpContext context, LeaseTimeToLiveRequest request)
    {
        LeaseTimeToLiveResponse response = await member.LocalLeaseTimeToLiveAsync(request.ID, withKeys: false,
            context.RequestAborted);
        if (response is { TTL: -1, GrantedTTL: 0 } || member.Leases.Find(request.ID, request.Keys) is not { } lease)
        {
            await ErrorAsync(context, 404, "lease not found");
            return;
        }

        response.Header = new ResponseHeader();
        await WriteWithKeysAsync(context, response, lease.Keys);
    }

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

    private static Task WriteAsync(HttpContext context, string type, byte[] body)
    {
        (context.Response.ContentType, context.Response.ContentLength) = (type, body.Length);
        return context.Response.Body.WriteAsync(body, context.RequestAborted).AsTask();
    }

    /// <summary>
    /// Writes the response to a TTL query, and encodes the keys only as fast as the follower receives them. So a request
    /// holds only references to the keys.
    /// </summary>
    private static async Task WriteWithKeysAsync(HttpContext context, LeaseTimeToLiveResponse head, IReadOnlyList<byte[]> keys)
    {
        const byte ResponseTag = (1 << 3) | 2, KeyTag = (5 << 3) | 2;
        int size = head.CalculateSize() + keys.Sum(key => WireFieldWriter.NestedSize(key.Length)), unflushed = 0;
        (context.Response.ContentType, context.Response.ContentLength) = (Protobuf, WireFieldWriter.NestedSize(size));
        PipeWriter output = context.Response.BodyWriter;
        output.Advance(WireFieldWriter.Prefix(output.GetSpan(WireFieldWriter.MaxField), ResponseTag, size));
        head.WriteTo(output);
        foreach (byte[] key in keys)
        {
            output.Advance(WireFieldWriter.Prefix(output.GetSpan(WireFieldWriter.MaxField), KeyTag, key.Length));
            output.Write(key);
            if ((unflushed += WireFieldWriter.NestedSize(key.Length)) >= OutgoingStream.MaxPiece)
            {
                await output.FlushAsync(context.RequestAborted);
                unflushed = 0;
            }
        }

        await output.FlushAsync(context.RequestAborted);
    }
}
