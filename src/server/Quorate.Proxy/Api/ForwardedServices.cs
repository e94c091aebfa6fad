using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Lock = Quorate.Protocol.Locks.Lock;

namespace Quorate.Proxy.Api;

/// <summary>Forwards the maintenance, authentication, lock, election and limit services to the members without changes.</summary>
internal sealed class ForwardedServices(Upstream upstream, ServiceBinderBase binder) : ServiceBinderBase
{
    /// <summary>Methods without side effects, which can be repeated at another member after a failure.</summary>
    private static readonly string[] s_reads =
    [
        "Status", "Hash", "HashKV", "AuthStatus", "Authenticate", "UserGet", "UserList", "RoleGet", "RoleList", "Leader",
        "LimitList",
    ];

    /// <summary>Registers the methods of these services.</summary>
    public void Bind()
    {
        Maintenance.BindService(this, null);
        Protocol.Auth.BindService(this, null);
        Lock.BindService(this, null);
        Election.BindService(this, null);
        Protocol.Tenants.Limits.BindService(this, null);
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, (request, call) => upstream.CallAsync(call,
            (calls, options) => calls.AsyncUnaryCall(method, null, options, request),
            s_reads.Contains(method.Name) || request is AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get }));

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, (request, responses, call) =>
        {
            Task relaying = upstream.StreamAsync(call, responses,
                (calls, options) => calls.AsyncServerStreamingCall(method, null, options, request));
            if (request is SnapshotRequest && call is GrpcCall { Stream.Tls: VerifiedCaller caller })
            {
                caller.LetFinish(call, relaying);
            }

            return relaying;
        });
}
