using Grpc.Core;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Connections;

/// <summary>
/// Starts one attempt of a unary call. It adds the header "hasleader", with which a member that has no leader refuses the call at
/// once, unless the request is one that a member can serve without a leader.
/// </summary>
internal sealed class RequireLeaderInvoker(CallInvoker calls) : CallInvoker
{
    /// <summary>Whether the request needs a leader. It is known when the call has started.</summary>
    public bool NeedsLeader { get; private set; } = true;

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request)
    {
        NeedsLeader = !IsLocal(request);
        return calls.AsyncUnaryCall(method, host, NeedsLeader ? RequireLeader(options) : options, request);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => calls.BlockingUnaryCall(method, host, options, request);

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        calls.AsyncServerStreamingCall(method, host, options, request);

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        calls.AsyncClientStreamingCall(method, host, options);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        calls.AsyncDuplexStreamingCall(method, host, RequireLeader(options));

    private static CallOptions RequireLeader(CallOptions options) => options.Headers?.Get(ClusterConnection.HasLeader.Key) is null
        ? options.WithHeaders([.. options.Headers ?? Metadata.Empty, ClusterConnection.HasLeader]) : options;

    private static bool IsLocal(object request) => request switch
    {
        RangeRequest range => range.Serializable,
        TxnRequest txn => txn.Success.Count + txn.Failure.Count > 0 && txn.Success.All(IsLocalRead)
            && txn.Failure.All(IsLocalRead),
        MemberListRequest members => !members.Linearizable,
        _ => request is StatusRequest or HashRequest or HashKVRequest or DefragmentRequest,
    };

    private static bool IsLocalRead(RequestOp operation) => operation.RequestRange is { Serializable: true };
}
