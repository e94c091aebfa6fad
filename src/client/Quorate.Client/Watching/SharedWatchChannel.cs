using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>Carries a watch on a stream that it shares with watches of the same purpose and group.</summary>
internal sealed class SharedWatchChannel(WatchStreamPool streams, WatchPurpose purpose, StreamGroup group) : WatchChannel
{
    private WatchSubscription? _subscription;
    private bool _needsFragments;

    public override bool IsShared => true;

    public override ResponseHeader? Reached => _subscription?.Reached;

    public override StreamGroup? DisplacedTo => _subscription is { IsDisplaced: true } ? _subscription.Group : null;

    public override bool IsCreating => _subscription?.Stream is { IsCreating: true };

    /// <inheritdoc cref="WatchSubscription.ConfirmedAt"/>
    public long ConfirmedAt => _subscription?.ConfirmedAt ?? 0;

    /// <summary>Needs no task, unless a namespace or an interceptor of the user has to see the responses.</summary>
    public override ValueTask<bool> MoveNextAsync() =>
        Call!.ResponseStream == _subscription ? _subscription.NextAsync() : base.MoveNextAsync();

    public override void Close()
    {
        // After a failure, the watch tries without fragments, because building them may be what has silenced the member.
        _needsFragments = _subscription is { IsDisplaced: true, NeedsFragments: true };
        base.Close();
        (group, _subscription) = (_subscription?.Group ?? group, null);
    }

    protected override AsyncDuplexStreamingCall<WatchRequest, WatchResponse> Start(WatchAttempt attempt,
        WatchCreateRequest request)
    {
        _subscription = new WatchSubscription(streams, attempt.Route, purpose, attempt.Failures)
        {
            Group = attempt.Route.Connection.ChoosesWatchIds ? StreamGroup.Isolated() : group,
            IsWaiting = attempt.IsWaiting,
            WasDisplaced = attempt.WasDisplaced,
            NeedsFragments = _needsFragments,
        };
        return attempt.Call(attempt.Route.Connection.Through(_subscription));
    }
}
