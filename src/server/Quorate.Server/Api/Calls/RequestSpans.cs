using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Creates the trace spans of clients' calls, and within them the spans of their requests, such as a put (spec 06 §16).
/// </summary>
internal static class RequestSpans
{
    /// <summary>
    /// The name of the <c>ActivitySource</c> of all the server's trace spans, to which a listener must subscribe.
    /// </summary>
    public const string Source = "go.etcd.io/etcd";

    private static readonly ActivitySource s_source = new(Source);

    /// <summary>
    /// Whether the running code belongs to a traced call, which shows in the current <c>Activity</c> being one of the server's
    /// spans.
    /// </summary>
    public static bool IsTraced => Activity.Current?.Source.Name == Source;

    /// <summary>Starts the span of a client's call; returns null if tracing is off or this call is not sampled.</summary>
    public static Activity? BeginCall(ClientCall call)
    {
        if (!s_source.HasListeners())
        {
            return null;
        }

        _ = ActivityContext.TryParse(call.MetadataOf("traceparent"), call.MetadataOf("tracestate"), isRemote: true,
            out ActivityContext parent);
        Activity? before = Activity.Current;
        Activity? span = s_source.StartActivity(call.Method.TrimStart('/'), ActivityKind.Server, parent);
        Activity.Current = before;
        return span;
    }

    /// <summary>Records the outcome of a call in its span.</summary>
    public static void EndCall(Activity span, IMethod method, FinishedCall call)
    {
        span.SetTag("rpc.system", "grpc");
        span.SetTag("rpc.service", method.ServiceName);
        span.SetTag("rpc.method", method.Name);
        span.SetTag("rpc.grpc.status_code", (int)call.Outcome);
        if (call.Caller.EndPoint is { } client)
        {
            span.SetTag("net.sock.peer.addr", client.Address.ToString());
            span.SetTag("net.sock.peer.port", client.Port);
        }

        // Only codes that indicate a failure of the server mark the span as an error. Codes that blame the request, such as
        // NotFound, do not.
        if (call.Outcome is StatusCode.Unknown or StatusCode.DeadlineExceeded or StatusCode.Unimplemented
            or StatusCode.Internal or StatusCode.Unavailable or StatusCode.DataLoss)
        {
            span.SetStatus(ActivityStatusCode.Error);
        }
    }

    /// <summary>
    /// Starts the span of a request; returns null if the call is not traced or this kind of request has no span.
    /// </summary>
    public static Activity? Begin(IMessage request, bool isStreamed = false) => !IsTraced ? null : request switch
    {
        RangeRequest range => Begin(isStreamed ? "range_streaming" : "range",
            ("range_begin", range.Key), ("range_end", range.RangeEnd), ("rev", range.Revision), ("limit", range.Limit),
            ("count_only", range.CountOnly), ("keys_only", range.KeysOnly)),
        PutRequest put => Begin("put", ("key", put.Key)),
        DeleteRangeRequest delete => Begin("delete_range", ("range_begin", delete.Key), ("range_end", delete.RangeEnd)),
        TxnRequest txn => Begin(txn),
        CompactionRequest compaction => Begin("compact", ("is_physical", compaction.Physical), ("rev", compaction.Revision)),
        LeaseGrantRequest grant => Begin("lease_grant", ("id", grant.ID), ("ttl", grant.TTL)),
        LeaseRevokeRequest revoke => Begin("lease_revoke", ("id", revoke.ID)),
        LeaseKeepAliveRequest renewal => Begin("lease_renew", ("id", renewal.ID)),
        WatchCreateRequest watch => Begin("watch",
            ("key", watch.Key), ("range_end", watch.RangeEnd), ("start_rev", watch.StartRevision),
            ("progress_notify", watch.ProgressNotify), ("prev_kv", watch.PrevKv), ("fragment", watch.Fragment)),
        _ => null,
    };

    /// <summary>Adds an event with this name to the current span. It does nothing if the call is not traced.</summary>
    public static void Mark(string moment)
    {
        if (IsTraced)
        {
            Activity.Current!.AddEvent(new ActivityEvent(moment));
        }
    }

    private static Activity? Begin(TxnRequest txn)
    {
        RequestOp? first = txn.Success.FirstOrDefault();
        (string type, ByteString key, long lease) = first switch
        {
            { RequestPut: { } put } => ("put", put.Key, put.Lease),
            { RequestRange: { } range } => ("range", range.Key, 0),
            { RequestDeleteRange: { } delete } => ("delete_range", delete.Key, 0),
            { RequestTxn: not null } => ("txn", ByteString.Empty, 0),
            _ => ("", ByteString.Empty, 0L),
        };
        return Begin("txn",
            ("compare_first_key", txn.Compare.FirstOrDefault()?.Key ?? ByteString.Empty),
            ("success_first_key", key), ("success_first_type", type), ("success_first_lease", lease),
            ("compare_len", txn.Compare.Count), ("success_len", txn.Success.Count), ("failure_len", txn.Failure.Count),
            ("read_only", RequestValidation.IsReadOnly(txn)));
    }

    private static Activity? Begin(string name, params (string Key, object Value)[] tags) =>
        Activity.Current!.Source.StartActivity(ActivityKind.Internal, name: name, tags: tags.Select(tag =>
            new KeyValuePair<string, object?>(tag.Key, tag.Value is ByteString bytes ? bytes.ToStringUtf8() : tag.Value)));
}
