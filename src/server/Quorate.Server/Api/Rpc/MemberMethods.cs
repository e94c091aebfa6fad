using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Operations;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// Creates the table of all gRPC methods. The most frequent ones get faster implementations than the general one.
/// </summary>
internal static class MemberMethods
{
    public static MethodTable Make(GrpcServices services, ServiceContext context, MemberMetrics metrics)
    {
        Version version = context.Member.Options.CompatVersion;
        Dictionary<string, MemberCallObserver> observers = [];
        var table = new MethodTable(method =>
            IsKnown(method, version) ? observers[method.FullName] = new MemberCallObserver(method, metrics, context) : null);
        services.Bind(table);
        MemberCallObserver Of(string path) => observers[path];

        const string Range = "/etcdserverpb.KV/Range", Put = "/etcdserverpb.KV/Put", Txn = "/etcdserverpb.KV/Txn",
            DeleteRange = "/etcdserverpb.KV/DeleteRange", KeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive",
                Watch = "/etcdserverpb.Watch/Watch";
        table.Replace(new RangeMethod(Range, services.Keys, Of(Range), context));
        table.Replace(new ProposalMethod<PutRequest, PutResponse>(
            Put, PutRequest.Parser.ParseFrom, services.Keys.Put, services.Keys.Prepare, Of(Put), context));
        table.Replace(new ProposalMethod<TxnRequest, TxnResponse>(
            Txn, TxnRequest.Parser.ParseFrom, services.Keys.Txn, services.Keys.Prepare, Of(Txn), context));
        table.Replace(new MessageMethod<DeleteRangeRequest, DeleteRangeResponse>(
            DeleteRange, DeleteRangeRequest.Parser.ParseFrom, (request, call) =>
                RequestSpans.AroundAsync(request, () => services.Keys.DeleteRange(request, call)), Of(DeleteRange),
                    isQuick: true));
        table.Replace(new StreamMethod<LeaseKeepAliveRequest,
            LeaseKeepAliveResponse>(KeepAlive, LeaseKeepAliveRequest.Parser.ParseFrom,
            services.Leases.LeaseKeepAlive, response => response.CalculateSize(), (response, memory) =>
                Google.Protobuf.MessageExtensions.WriteTo(response, memory.Span), Of(KeepAlive)));
        table.Replace(new StreamMethod<WatchRequest, WatchFrame>(Watch, WatchRequest.Parser.ParseFrom,
            services.Watches.WatchInFrames,
            frame => frame.Size, (frame, memory) => frame.Write(memory.Span), Of(Watch)));
        return table;
    }

    /// <summary>Whether a method exists in a version of etcd. Older versions do not know newer methods.</summary>
    public static bool IsKnown(IMethod method, Version version) => method.Name switch
    {
        "RangeStream" => version >= new Version(3, 7),
        "Downgrade" or "AuthStatus" => version >= new Version(3, 5),
        _ => true,
    };
}
