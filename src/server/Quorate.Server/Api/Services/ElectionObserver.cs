using Grpc.Core;
using Quorate.Auth;
using Quorate.Mvcc.Watching;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Locking;

namespace Quorate.Server.Api.Services;

/// <summary>
/// One Observe call (spec 03 §7.4). It watches the keys of an election, and sends the client each new leader and each value that
/// a leader proclaims. Where that history is compacted, as after a snapshot, it continues with the current leader.
/// </summary>
internal sealed class ElectionObserver(ServiceContext services, WatchPermissions permissions, LockQueue queue,
    IServerStreamWriter<LeaderResponse> responses, ServerCallContext call)
{
    private AuthInfo? _caller;

    /// <summary>
    /// The key-value pair of the election's leader at <see cref="_revision"/>, the last revision that was processed; null if
    /// there was no leader then.
    /// </summary>
    private KeyValue? _leader;
    private long _revision;

    public async Task RunAsync()
    {
        _caller = await services.Identity.IdentifyAsync(call).ConfigureAwait(false);
        AuthView view = services.Member.Auth.View;
        services.Member.Auth.CheckRange(_caller, queue.Prefix, queue.End);
        await services.Reads.BarrierAsync(call.CancellationToken).ConfigureAwait(false);
        while (true)
        {
            (KeyValue? leader, long revision) = await queue.ReadHolderAsync(LockQueue.Current).ConfigureAwait(false);
            using WatchStream stream =
                queue.Watch(revision, _caller?.Username, [new() { Key = queue.Prefix, RangeEnd = queue.End }]);
            permissions.Add(stream, services.Identity.Certificates.UserOf(call), checksRanges: false);
            try
            {
                permissions.SetCaller(stream, _caller?.Username, view);
                permissions.Review(stream, view);
                await AdvanceAsync(leader, revision).ConfigureAwait(false);
                await FollowAsync(stream).ConfigureAwait(false);
            }
            finally
            {
                permissions.Forget(stream);
            }
        }
    }

    /// <summary>
    /// Sends the client each change of the leader or of its value. Returns when a compaction has cancelled the watch.
    /// </summary>
    private async Task FollowAsync(WatchStream stream)
    {
        while (await queue.NextEventsAsync(stream).ConfigureAwait(false) is { } events)
        {
            foreach (WatchEvent change in events)
            {
                if (change.Revision <= _revision || _leader?.Key.Span.SequenceEqual(change.Change.Key) == false)
                {
                    continue;
                }

                (KeyValue? leader, long revision) = _leader is null || change.Change.IsDelete
                    ? await queue.ReadHolderAsync(change.Revision).ConfigureAwait(false)
                    : (KeyValue.Parser.ParseFrom(change.Pair), change.Revision);
                await AdvanceAsync(leader, revision).ConfigureAwait(false);
            }
        }
    }

    private Task AdvanceAsync(KeyValue? leader, long revision)
    {
        bool isNew = leader is not null && (leader.Key != _leader?.Key || leader.ModRevision != _leader.ModRevision);
        (_leader, _revision) = (leader, revision);
        if (!isNew)
        {
            return Task.CompletedTask;
        }

        // The caller may have lost the permission since the last response. The check uses the current auth revision, because an
        // unrelated change of users or roles since the call began must not end it.
        AuthStore auth = services.Member.Auth;
        auth.CheckRange(_caller is null ? null : _caller with { Revision = auth.Revision }, queue.Prefix, queue.End);
        return responses.WriteAsync(new() { Header = services.Header(revision), Kv = leader }, call.CancellationToken);
    }
}
