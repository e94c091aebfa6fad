using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Recognises the callers that only an external CA vouches for. While authentication is off, each check of permissions refuses
/// them (<see cref="AuthView.AppliesTo"/>). This class serves the steps of a call at which no such check is made.
/// </summary>
internal sealed class ExternalCallerGuard
{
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

    /// <summary>
    /// Cancelled the next time that authentication is disabled. A long-lived call takes it before it is checked, so either that
    /// check or this token sees the change.
    /// </summary>
    public CancellationToken Disabled => Volatile.Read(ref _disabled).Token;

    public bool Concerns(ServerCallContext call) =>
        _mayHaveExternalCas && CallMetadata.VerifiedCallerOf(call) is { Standing.IsOnlyExternal: true };

    /// <summary>Returns the user of a call in the form that tells the checks whether the caller is external.</summary>
    public AuthInfo? Mark(AuthInfo? user, ServerCallContext call) =>
        Concerns(call) ? (user ?? new AuthInfo("", 0)) with { IsExternal = true } : user;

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
            _auth.CheckCall(new AuthInfo(request.Header?.Username ?? "", ulong.MaxValue) { IsExternal = true }, request);
            return null;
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
