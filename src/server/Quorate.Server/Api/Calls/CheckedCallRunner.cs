using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Runs the calls of one method, whether they arrive as gRPC or as JSON (spec 02 §12). It checks the member's state and then the
/// caller, as the method's entry in <see cref="RpcMethod.All"/> demands, runs the handler, and translates its errors.
/// </summary>
internal sealed class CheckedCallRunner(string fullName, ServiceContext services)
{
    private readonly RpcMethod _method = RpcMethod.All[fullName];
    private readonly Member _member = services.Member;
    private readonly FarewellList _farewell = new(services);

    private bool AwaitsSnapshot => _member.Keyspace.IsLoading && _method.UsesKeys;

    /// <summary>
    /// Refuses a call that this member cannot serve in its present state: it has diverged, lacks the leader that the caller
    /// requires, or has authentication off for an external caller. Range, Put, DeleteRange and Txn bypass <c>RunAsync</c> for
    /// speed and make only this check, because <c>KvService</c> identifies their callers itself.
    /// </summary>
    public void CheckMember(ServerCallContext call)
    {
        if (!_method.Inspects)
        {
            _member.Divergence.ThrowIfFound();
        }

        if (_member.LeaderId == 0 && CallMetadata.WantsLeader(call))
        {
            throw EtcdErrors.NoLeader;
        }

        if (IsRefusedAsExternal(call))
        {
            throw ExternalCallerRefusal.Error;
        }
    }

    /// <summary>
    /// Like <see cref="CheckMember"/>, after the call has waited for the loading of a snapshot, if necessary.
    /// </summary>
    public Task CheckMemberAsync(object? request, ServerCallContext call)
    {
        if (AwaitsSnapshot)
        {
            return CheckLaterAsync(request, call);
        }

        if (IsRefusedAsExternal(call))
        {
            return CatchUpAndCheckAsync(call);
        }

        CheckMember(call);
        return Task.CompletedTask;
    }

    /// <summary>Runs a unary call. If it is traced, this also creates the span of its request.</summary>
    public async Task<IMessage> RunAsync(IUnaryHandler handler, IMessage request, ServerCallContext call)
    {
        using LongLivedCallCanceller? longLived = LongLivedCallCanceller.Begin(_method, services, call);
        try
        {
            await AdmitAsync(request, call).ConfigureAwait(false);
            Task handling;
            using (Activity? span = RequestSpans.Begin(request))
            {
                handling = handler.Start(request, call);
                await handling.ConfigureAwait(false);
            }

            if (_method.Right == RpcRight.User)
            {
                // Check the caller again. The methods that require RpcRight.User compute reports, such as the space usage. That
                // takes time, so a report may contain data that was written after the caller's token was revoked.
                await CheckCallerAsync(call).ConfigureAwait(false);
            }

            // Some handlers filter a report by the user's name, and show everything if authentication was disabled meanwhile.
            if (_method.Effect == RpcEffect.Read && IsRefusedAsExternal(call))
            {
                throw ExternalCallerRefusal.Error;
            }

            return handler.ResponseOf(handling);
        }
        catch (Exception error)
        {
            throw ErrorTranslation.Translate(_method, longLived?.Explain(error) ?? error, call);
        }
    }

    /// <summary>
    /// Runs a streaming call. Its error is returned as a failed task and not rethrown, because throwing is expensive and
    /// thousands of streams can end at once.
    /// </summary>
    public Task RunStreamAsync(Func<Task> handler, ServerCallContext call) => OutcomeAsync(handler, call).Unwrap();

    /// <summary>
    /// Wraps the handler of a bidirectional stream, so that each call is checked first and its errors are translated.
    /// </summary>
    public DuplexStreamingServerMethod<TRequest, TResponse> Around<TRequest, TResponse>(
        DuplexStreamingServerMethod<TRequest, TResponse> handler)
        where TRequest : class
        where TResponse : class =>
        (requests, responses, call) => RunStreamAsync(() => handler(requests, responses, call), call);

    private async Task<Task> OutcomeAsync(Func<Task> handler, ServerCallContext call)
    {
        using LongLivedCallCanceller? longLived = LongLivedCallCanceller.Begin(_method, services, call);
        string? token = CallMetadata.TokenOf(call);
        _member.Auth.CountStream(token, 1);
        bool predatesAuth = token is null && !_member.Auth.IsEnabled;
        Exception? error;
        try
        {
            await AdmitAsync(null, call).ConfigureAwait(false);
            Task handling = handler();
            await handling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            error = TaskErrors.Of(handling);
        }
        catch (Exception refusal)
        {
            error = refusal;
        }

        _member.Auth.CountStream(token, -1);
        if (predatesAuth && error is EtcdException { Kind: EtcdErrorKind.UserNameEmpty or EtcdErrorKind.PermissionDenied })
        {
            error = CallEnding.LogInAndResume;
        }

        error = longLived?.Explain(error) ?? error;
        return error is null ? Task.CompletedTask
            : Task.FromException(_farewell.AddTo(ErrorTranslation.Translate(_method, error, call), call));
    }

    private bool IsRefusedAsExternal(ServerCallContext call) =>
        _method.Right != RpcRight.Anyone && !_member.Auth.IsEnabled && services.Identity.ExternalCallers.Concerns(call);

    /// <summary>Authentication may just have been enabled through another member.</summary>
    private async Task CatchUpAndCheckAsync(ServerCallContext call)
    {
        await services.Reads.BarrierAsync(call.CancellationToken).ConfigureAwait(false);
        CheckMember(call);
    }

    private async Task CheckLaterAsync(object? request, ServerCallContext call)
    {
        try
        {
            // Only a serializable read waits without a limit. Other calls time out as they do when the applier is slow.
            TimeSpan limit =
                request is RangeRequest { Serializable: true } ? Timeout.InfiniteTimeSpan : _member.Options.RequestTimeout;
            await _member.Keyspace.Loaded.WaitAsync(limit, call.CancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw EtcdErrors.TimedOut;
        }

        CheckMember(call);
    }

    private async ValueTask AdmitAsync(object? request, ServerCallContext call)
    {
        await CheckMemberAsync(request, call).ConfigureAwait(false);
        if (_method.CatchesUp)
        {
            await services.Reads.BarrierAsync(call.CancellationToken).ConfigureAwait(false);
        }

        await CheckCallerAsync(call).ConfigureAwait(false);
    }

    private async ValueTask CheckCallerAsync(ServerCallContext call)
    {
        if (_method.Right is RpcRight.Anyone or RpcRight.PerRequest || !services.Identity.MustCheck(call))
        {
            return;
        }

        AuthInfo? caller = await services.Identity.IdentifyAsync(call).ConfigureAwait(false);
        switch (_method.Right)
        {
            case RpcRight.Login:
                _member.Auth.CheckCaller(caller);
                break;
            case RpcRight.User:
                _member.Auth.CheckUser(caller);
                break;
            case RpcRight.Backup:
                _member.Auth.CheckAdmin(caller, ReservedRoles.Backup);
                break;
            case RpcRight.Maintainer:
                _member.Auth.CheckAdmin(caller, ReservedRoles.Maintainer);
                break;
            case RpcRight.BackupOrMaintainer:
                _member.Auth.CheckAdmin(caller, ReservedRoles.Backup, ReservedRoles.Maintainer);
                break;
            default:
                _member.Auth.CheckAdmin(caller);
                break;
        }
    }
}
