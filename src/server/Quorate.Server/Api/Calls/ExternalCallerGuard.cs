using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Refuses the callers that only an external CA vouches for while authentication is off. No roles apply then, so each holder of a
/// company's certificate would be root.
/// </summary>
internal sealed class ExternalCallerGuard
{
    public const string Remedy = "add users for all clients, and run `etcdctl auth enable`, with a certificate of the cluster "
        + "secret or of a CA in --trusted-ca-file. A member with neither needs a restart with that flag and --client-cert-auth";

    public const string RefusalText =
        $"etcdserver: certificates of external CAs are refused while authentication is disabled; {Remedy}";

    private readonly AuthStore _auth;
    private readonly bool _mayHaveExternalCas;
    private CancellationTokenSource _disabled = new();

    public ExternalCallerGuard(AuthStore auth, ApiOptions options)
    {
        (_auth, _mayHaveExternalCas) = (auth, options.MayHaveExternalCas);
        if (_mayHaveExternalCas)
        {
            auth.Changed += EndStreamsIfDisabled;
        }
    }

    /// <summary>Clients do not retry after this code, so their users see the remedy.</summary>
    public static EtcdException Refusal => new(StatusCode.PermissionDenied, RefusalText);

    /// <summary>
    /// Cancelled the next time that authentication is disabled. A long-lived call takes it before it is checked, so either that
    /// check or this token sees the change.
    /// </summary>
    public CancellationToken Disabled => Volatile.Read(ref _disabled).Token;

    public bool Concerns(ServerCallContext call) =>
        _mayHaveExternalCas && CallMetadata.VerifiedCallerOf(call) is { Standing.IsOnlyExternal: true };

    public bool Refuses(ServerCallContext call) => _mayHaveExternalCas && !_auth.IsEnabled && Concerns(call);

    /// <summary>
    /// Follows a check of permissions. That check passes everybody if authentication was disabled since the call was admitted.
    /// </summary>
    public void ThrowIfRefused(ServerCallContext call)
    {
        if (Refuses(call))
        {
            throw Refusal;
        }
    }

    /// <summary>For code that is about to skip a check of permissions, because it has found authentication off.</summary>
    public void ThrowIfConcerned(ServerCallContext call)
    {
        if (Concerns(call))
        {
            throw Refusal;
        }
    }

    /// <summary>
    /// Checks a write before it is proposed. Members check it only as they apply it, and would not if an entry that disables
    /// authentication came first.
    /// </summary>
    /// <returns>The reason to refuse the write; null if there is none.</returns>
    public EtcdException? FindRefusal(InternalRaftRequest request)
    {
        try
        {
            // The auth revision is judged when the entry is applied. Here only the user's present permissions matter.
            AuthInfo? caller = request.Header is { Username: [_, ..] user } ? new AuthInfo(user, ulong.MaxValue) : null;
            _auth.CheckCall(caller, request);
            return _auth.IsEnabled ? null : Refusal;
        }
        catch (EtcdException refusal)
        {
            return refusal;
        }
    }

    private void EndStreamsIfDisabled()
    {
        if (!_auth.IsEnabled)
        {
            // The applier raises the event, and must not run the callbacks.
            _ = Interlocked.Exchange(ref _disabled, new CancellationTokenSource()).CancelAsync();
        }
    }
}
