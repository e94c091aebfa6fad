using Google.Protobuf;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// Creates the table of all gRPC methods. For the most frequent ones it replaces the handlers that <c>GrpcServices.Bind</c> has
/// registered by special ones, which copy and allocate less.
/// </summary>
internal static class GrpcRoutes
{
    private const string Range = "/etcdserverpb.KV/Range";
    private const string Put = "/etcdserverpb.KV/Put";
    private const string DeleteRange = "/etcdserverpb.KV/DeleteRange";
    private const string Txn = "/etcdserverpb.KV/Txn";
    private const string KeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
    private const string Watch = "/etcdserverpb.Watch/Watch";

    public static GrpcMethodTable Make(GrpcServices services, ServiceContext context, MemberMetrics metrics)
    {
        Dictionary<string, GrpcMethodTelemetry> observers = [];
        var table = new GrpcMethodTable(method =>
            services.Offers(method) ? observers[method.FullName] = new GrpcMethodTelemetry(method, metrics, context) : null);
        services.Bind(table);
        table.Replace(new KvMethod<RangeRequest>(Range, RangeRequest.Parser.ParseFrom, services.Kv, context, observers[Range]));
        table.Replace(new KvMethod<PutRequest>(Put, PutRequest.Parser.ParseFrom, services.Kv, context, observers[Put]));
        table.Replace(new KvMethod<DeleteRangeRequest>(
            DeleteRange, DeleteRangeRequest.Parser.ParseFrom, services.Kv, context, observers[DeleteRange]));
        table.Replace(new KvMethod<TxnRequest>(Txn, TxnRequest.Parser.ParseFrom, services.Kv, context, observers[Txn]));
        table.Replace(new StreamingGrpcMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            KeepAlive, LeaseKeepAliveRequest.Parser.ParseFrom,
            new CheckedCallRunner(KeepAlive, context).Around<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
                services.Leases.LeaseKeepAlive),
            response => response.CalculateSize(), (response, memory) => response.WriteTo(memory.Span), observers[KeepAlive]));
        table.Replace(new StreamingGrpcMethod<WatchRequest, LazyWatchResponse>(
            Watch, WatchRequest.Parser.ParseFrom,
            new CheckedCallRunner(Watch, context).Around<WatchRequest, LazyWatchResponse>(services.Watches.WatchInFrames),
            frame => frame.Size, (frame, memory) => frame.Write(memory.Span), observers[Watch]));
        return table;
    }
}
