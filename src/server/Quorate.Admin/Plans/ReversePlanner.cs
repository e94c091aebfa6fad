using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Client;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>
/// Plans the way back from an undo, an import, a copy or a rename, finished or not. It touches only the keys that this plan has
/// written, and only those that still hold what it wrote.
/// </summary>
/// <remarks>
/// Nothing records what a plan has written. Its steps are therefore made again, from the state before its first write, and
/// compared with the present. The order of the writes shows how far an interrupted plan can have come. Within that part, a key
/// that somebody else has given exactly the planned state cannot be told from one that the plan has written.
/// </remarks>
/// <param name="kind">The kind of the plan that is reverted.</param>
/// <param name="newLeaseTtl">The TTL of the lease that it has granted for keys that could not keep their own.</param>
/// <param name="start">The revision before its first write.</param>
internal sealed class ReversePlanner(LivePrefixClient live, PlanKind kind, TimeSpan? newLeaseTtl, long start)
{
    /// <summary>Returns a step for each key that goes back, and a skipped one for each that cannot. It writes nothing.</summary>
    /// <param name="plan">
    /// The steps of the plan, which are read twice. The deletion of a renamed key directly precedes the step for its copy.
    /// </param>
    public async IAsyncEnumerable<PlanStep> PlanAsync(IAsyncEnumerable<PlanStep> plan,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        IAsyncEnumerable<(PlanStep Planned, KeyValue? Now)> keys =
            live.LookUpAsync(plan.Where(step => step.Writes), step => step.Key, PlanWriter.SizeOf, cancellation);
        PlanPosition? end = await FindEndAsync(keys, cancellation).ConfigureAwait(false);
        bool isSourceBack = false;
        await foreach (((PlanStep planned, KeyValue? now), KeyValue? other) in WithOtherNames(keys, cancellation)
            .ConfigureAwait(false))
        {
            bool isReached = end is not { } first || PlanPosition.Of(planned).Precedes(first);
            PlanStep? step = await StepAsync(planned, now, isReached, cancellation).ConfigureAwait(false);
            if (kind == PlanKind.Rename && planned.Then is null)
            {
                if (step is { Writes: true })
                {
                    // The old name returns only while the key exists under its new name, so that no deletion is reverted.
                    step = other is null ? step with { Action = PlanAction.SkipCopyDeleted, Guard = planned.Guard }
                        : step with { Guard = other };
                }

                isSourceBack = step is null || step.Writes;
            }
            else if (kind == PlanKind.Rename && step is { Writes: true })
            {
                step = isSourceBack ? step with { Heir = planned.Guard } : step with { Action = PlanAction.SkipOnlyCopy };
            }

            if (step is not null)
            {
                yield return step;
            }
        }
    }

    /// <summary>Adds to each step of a rename what its key's other name holds now. Other plans get null.</summary>
    private IAsyncEnumerable<((PlanStep Planned, KeyValue? Now) Key, KeyValue? Other)> WithOtherNames(
        IAsyncEnumerable<(PlanStep Planned, KeyValue? Now)> keys, CancellationToken cancellation) => kind == PlanKind.Rename
        ? live.LookUpAsync(keys, key => key.Planned.Guard!.Key, key => key.Planned.Guard!.CalculateSize(), cancellation)
        : keys.Select(key => (key, (KeyValue?)null));

    /// <summary>Returns the first step whose key nobody has written, so that the plan ended before it; null for none.</summary>
    /// <remarks>
    /// An undo continues behind a key that it may not write. Ending there too leaves some of its writes, which is safer than
    /// reverting those of others.
    /// </remarks>
    private async Task<PlanPosition?> FindEndAsync(IAsyncEnumerable<(PlanStep Planned, KeyValue? Now)> keys,
        CancellationToken cancellation)
    {
        PlanPosition? end = null;
        PlanPosition? lastDone = null;
        List<PlanPosition> missing = [];
        await foreach ((PlanStep planned, KeyValue? now) in keys.ConfigureAwait(false))
        {
            var position = PlanPosition.Of(planned);
            if (now is null && planned.Now is null)
            {
                missing.Add(position);
            }
            else if (now?.ModRevision == planned.Now?.ModRevision)
            {
                end = Earlier(position, end);
            }
            else if (now?.Value == planned.Then?.Value && lastDone?.Precedes(position) != false)
            {
                lastDone = position;
            }
        }

        // A key that is still missing may have been written and deleted again. That matters only before a step that seems done.
        missing.RemoveAll(position => lastDone is not { } done || done.Precedes(position) || end?.Precedes(position) == true);
        foreach (PlanPosition position in await FindUnwrittenAsync(missing, cancellation).ConfigureAwait(false))
        {
            end = Earlier(position, end);
        }

        return end;

        static PlanPosition? Earlier(PlanPosition one, PlanPosition? other) => other?.Precedes(one) == true ? other : one;
    }

    /// <summary>Returns the steps whose keys do not occur in the history since the plan's start.</summary>
    private async Task<IEnumerable<PlanPosition>> FindUnwrittenAsync(List<PlanPosition> steps, CancellationToken cancellation)
    {
        if (steps.Count == 0)
        {
            return [];
        }

        Dictionary<ByteString, PlanPosition> unwritten = steps.ToDictionary(step => step.Key);
        IEnumerable<EtcdBytes> names = steps.Select(step => (EtcdBytes)step.Key.Memory);
        var range = KeyRange.Between(names.Min(), (byte[])[.. names.Max().Memory.Span, 0]);
        long head = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        try
        {
            await foreach (Event change in LiveChangeReader.ReadAsync(live, start + 1, head, cancellation, range)
                .ConfigureAwait(false))
            {
                if (unwritten.Remove(change.Kv.Key) && unwritten.Count == 0)
                {
                    break;
                }
            }
        }
        catch (EtcdCompactedException) when (kind == PlanKind.Undo)
        {
            // Only an undo from a backup goes back without the cluster's history. A missing key then proves nothing.
            return [];
        }

        return unwritten.Values;
    }

    /// <summary>Returns null if the key is as it was before the plan.</summary>
    private async ValueTask<PlanStep?> StepAsync(PlanStep planned, KeyValue? now, bool isReached, CancellationToken cancellation)
    {
        KeyValue? before = planned.Now;
        if (UndoPlanner.AreEqual(before, now))
        {
            return null;
        }

        bool isOwn = isReached && await HoldsAsync(planned, now, cancellation).ConfigureAwait(false);
        bool hasEnded = isOwn && before is { Lease: not 0 }
            && await live.GrantedTtlAsync(before.Lease, cancellation).ConfigureAwait(false) is null;
        return new PlanStep((now, before) switch
        {
            _ when !isOwn => PlanAction.SkipChanged,
            _ when hasEnded => PlanAction.SkipLeaseEnded,

            // Whoever has written the key of a lock, somebody may hold it by now, or may have released it.
            _ when UndoPlanner.IsOfLock(now ?? before!) => PlanAction.SkipLeased,
            (null, _) => PlanAction.Create,
            (_, null) => PlanAction.Delete,
            _ => PlanAction.Update,
        }, now, before, hasEnded);
    }

    /// <summary>Whether a key holds what a step writes.</summary>
    private async ValueTask<bool> HoldsAsync(PlanStep planned, KeyValue? now, CancellationToken cancellation)
    {
        if (now?.Value != planned.Then?.Value)
        {
            return false;
        }

        // No plan deletes a key that it puts. Somebody else has deleted this one, and its old value must not return.
        if (now is not null && planned.Now is { } before && now.CreateRevision != before.CreateRevision)
        {
            return false;
        }

        if (now is not { Lease: not 0 })
        {
            return planned.HasLeaseEnded ? newLeaseTtl is null : planned.Then is not { Lease: not 0 };
        }

        // A program that registers again writes the same value, so a leased key must not have been written a second time.
        if (now.Version != (now.CreateRevision == planned.Now?.CreateRevision ? planned.Now.Version + 1 : 1))
        {
            return false;
        }

        if (!planned.HasLeaseEnded)
        {
            return now.Lease == planned.Then!.Lease;
        }

        // The ID of the lease that the plan has granted is unknown, but its TTL is not.
        return newLeaseTtl is { } ttl
            && await live.GrantedTtlAsync(now.Lease, cancellation).ConfigureAwait(false) == (long)Math.Ceiling(ttl.TotalSeconds);
    }
}
