using System.Runtime.CompilerServices;
using System.Text;
using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>Compares a prefix with an earlier state of it, key by key, and finds the steps that restore that state.</summary>
internal sealed class UndoPlanner(LivePrefixClient live, UndoTargetState target)
{
    /// <summary>Gets the present and the target state of each key that is compared, even if the key needs no step.</summary>
    public Action<KeyValue?, KeyValue?>? OnCompared { get; init; }

    /// <summary>Returns the steps in the order of their keys. It writes nothing.</summary>
    /// <param name="revision">The current revision of the cluster.</param>
    /// <exception cref="Client.EtcdCompactedException">A revision of the target was compacted.</exception>
    /// <exception cref="OtherClusterException">The cluster has never been in the state of the target.</exception>
    /// <remarks>
    /// If the revision is compacted meanwhile, the present state may be read at a later one. That is safe because each step is
    /// written only if its own key still has the revision that was read here.
    /// </remarks>
    public IAsyncEnumerable<PlanStep> PlanAsync(long revision, CancellationToken cancellation) =>
        PlanAsync(live.ReadAsync(revision, mayAdvance: true, cancellation), cancellation);

    /// <summary>Returns the steps that lead from a given state to the target.</summary>
    /// <param name="state">The keys of the prefix, in their order.</param>
    public async IAsyncEnumerable<PlanStep> PlanAsync(IAsyncEnumerable<KeyValue> state,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        await using var present = new KeyCursor(state);
        await using var past = new KeyCursor(target.Pairs);
        await using KeyCursor? end = target.AtEnd is null ? null : new KeyCursor(target.AtEnd);
        foreach (KeyCursor cursor in new[] { past, end, present }.OfType<KeyCursor>())
        {
            await cursor.AdvanceAsync().ConfigureAwait(false);
        }

        while (KeyCursor.FirstKey(past, end, present) is { } key)
        {
            KeyValue? then = await past.TakeAsync(key).ConfigureAwait(false);
            KeyValue? now = await present.TakeAsync(key).ConfigureAwait(false);
            KeyValue? atEnd = end is null ? now : await end.TakeAsync(key).ConfigureAwait(false);
            CheckHistory(key, now, then);
            OnCompared?.Invoke(now, then);
            if (!AreEqual(then, atEnd) && !AreEqual(then, now)
                && await StepAsync(now, then, now?.ModRevision != atEnd?.ModRevision, cancellation).ConfigureAwait(false)
                    is { } step)
            {
                yield return step;
            }
        }
    }

    public static bool AreEqual(KeyValue? left, KeyValue? right) => left?.Value == right?.Value && left?.Lease == right?.Lease;

    /// <summary>
    /// Checks that the earlier state is really from this cluster. The cluster ID cannot show that, because clusters that were
    /// started with the same flags have the same ID. But a current key that was created at or before the target revision must
    /// also be in the earlier state, with the same creation revision. If it has not been modified since the target revision, it
    /// must be identical there.
    /// </summary>
    private void CheckHistory(ByteString key, KeyValue? now, KeyValue? then)
    {
        if (!target.IsOfOtherCluster && now is not null && now.CreateRevision <= target.Revision
            && (now.ModRevision <= target.Revision ? !now.Equals(then) : now.CreateRevision != then?.CreateRevision))
        {
            throw OtherClusterException.ForKey(key, target.Revision);
        }
    }

    private async ValueTask<PlanStep?> StepAsync(KeyValue? now, KeyValue? then, bool isChangedLater,
        CancellationToken cancellation)
    {
        bool hasEnded = then is { Lease: not 0 } && then.Lease != now?.Lease
            && !await IsAliveAsync(then.Lease, cancellation).ConfigureAwait(false);
        if (hasEnded && now?.Value == then!.Value)
        {
            // The key already has the old value, only not the lease that has ended. Its owner, or an earlier run of this undo,
            // has written it again, so there is nothing to restore.
            return null;
        }

        return new PlanStep((now, then) switch
        {
            _ when isChangedLater => PlanAction.SkipChanged,
            ({ Lease: not 0 }, _) when !target.OverwritesLeasedKeys => PlanAction.SkipLeased,
            (null, _) when !hasEnded && IsOfLock(then!) && !target.OverwritesLeasedKeys => PlanAction.SkipLeased,
            _ when hasEnded && !target.WritesWithoutTheirLease => PlanAction.SkipLeaseEnded,
            (null, _) => PlanAction.Create,
            (_, null) => PlanAction.Delete,
            _ => PlanAction.Update,
        }, now, then, hasEnded);
    }

    /// <summary>
    /// The keys of locks and elections are named after their lease. If a released one came back, others would wait for a holder
    /// who does not know of it.
    /// </summary>
    public static bool IsOfLock(KeyValue pair) =>
        pair.Lease != 0 && pair.Key.Span.EndsWith(Encoding.ASCII.GetBytes($"/{pair.Lease:x}"));

    private async ValueTask<bool> IsAliveAsync(long lease, CancellationToken cancellation) =>
        !target.IsOfOtherCluster && await live.GrantedTtlAsync(lease, cancellation).ConfigureAwait(false) is not null;
}
