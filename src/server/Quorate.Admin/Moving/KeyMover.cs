using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Undo;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>
/// Plans and carries out a copy or a rename. Each phase reads the keys anew, a page at a time, so nothing has to hold a whole
/// plan: its revision and its digest prove that they are still the keys that the user has seen.
/// </summary>
/// <remarks>
/// No key is lost. A source is deleted only in the transaction that writes its copy, or in one whose condition proves that the
/// copy, which was read and compared, is still there.
/// </remarks>
internal sealed class KeyMover(EtcdClient client, KeyMove move)
{
    private readonly LivePrefixClient _live = new(client, move.From);

    public KeyMove Move => move;

    /// <summary>Reads the sources and their destinations. It writes nothing.</summary>
    /// <param name="earlier">The revision of a plan that was made earlier, and may be compacted; null to make a new plan.</param>
    /// <param name="show">Gets each key, in the order of their names.</param>
    /// <exception cref="PlanStoppedException">The keys cannot get these names, or there are none.</exception>
    public async Task<MovePlan> PlanAsync(long? earlier, Func<MovedKey, Task> show, CancellationToken cancellation)
    {
        long head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
        var plan = new MovePlan(move, _live.ClusterId, earlier > head
            ? throw new PlanStoppedException($"the cluster has no revision {earlier}: it is at {head}") : earlier ?? head);
        UndoCapacityCheck capacity = await UndoCapacityCheck.ReadAsync(client, cancellation).ConfigureAwait(false);
        await foreach (MovedKey key in ReadAsync(head, cancellation).ConfigureAwait(false))
        {
            plan.Add(earlier is { } revision ? Unchanged(key, revision) : key);
            await show(key).ConfigureAwait(false);
            foreach (UndoStep step in key.Steps(move.IsRename))
            {
                capacity.Add(step);
            }
        }

        if (plan.Count == 0)
        {
            throw new PlanStoppedException(
                $"no key {(move.IsPrefix ? "begins with" : "is named")} {GoText.Quote(move.From.Span)}");
        }

        // A single transaction cannot stop halfway, so the cluster itself may judge it.
        if (!plan.FitsTransaction && await capacity.FindObstaclesAsync(cancellation).ConfigureAwait(false) is [_, ..] obstacles)
        {
            string[] order = move.IsRename ? ["The old keys are deleted only after all are copied."] : [];
            plan.Obstacles = [.. obstacles, .. order, $"{ImportPlanner.SpaceAdvice}."];
        }

        return plan;
    }

    /// <summary>Writes a plan. Returns false, without a write, if it does not fit into the one transaction asked for.</summary>
    /// <param name="revision">The revision of the plan.</param>
    /// <param name="digest">Its <see cref="MovePlan.Digest"/>.</param>
    /// <param name="report">Gets each step when it is written.</param>
    /// <exception cref="PlanStoppedException">A key is no longer as the plan showed it.</exception>
    public async Task<bool> WriteAsync(long revision, string digest, bool isAtOnce, Action<UndoStep> report,
        CancellationToken cancellation)
    {
        List<UndoStep> steps = [];
        long head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
        var found = new MovePlan(move, _live.ClusterId, revision);
        await foreach (MovedKey key in ReadAsync(head, cancellation).ConfigureAwait(false))
        {
            found.Add(Unchanged(key, revision));
            steps.AddRange(isAtOnce && found.FitsTransaction
                ? key.Steps(move.IsRename).Select(step => step.WithoutOldValues()) : []);
        }

        if (found.Count == 0 && await IsRenamedAsync(revision, cancellation).ConfigureAwait(false))
        {
            return true;
        }

        Require(found.Continues(digest));
        var writer = new UndoWriter(_live, newLeaseTtl: null, report) { IsStrict = true };
        if (isAtOnce)
        {
            Compare? noNewKey = !move.IsPrefix ? null : new()
            {
                Key = _live.Range.Key,
                RangeEnd = _live.Range.End,
                Target = Compare.Types.CompareTarget.Mod,
                Result = Compare.Types.CompareResult.Less,
                ModRevision = revision + 1,
            };
            return found.FitsTransaction
                && await writer.TryWriteAtOnceAsync([.. steps], noNewKey, cancellation).ConfigureAwait(false);
        }

        await writer.WriteAsync(ReadAsync(head, cancellation).Where(key => !Unchanged(key, revision).IsCopied)
            .Select(key => key.Copy), cancellation).ConfigureAwait(false);
        if (move.IsRename)
        {
            head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
            IAsyncEnumerable<UndoStep> deletions = ReadAsync(head, cancellation)
                .Select(key => Unchanged(key, revision).IsCopied ? key.Deletion : throw PlanStoppedException.At(key.Copy));

            // The first enumeration verifies all copies, and the second one deletes their sources.
            Require(await deletions.LongCountAsync(cancellation).ConfigureAwait(false) == found.Count);
            await writer.WriteAsync(deletions, cancellation).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>After a rename, returns a warning if somebody has written to the old name again; otherwise null.</summary>
    public async Task<string?> FindLeftoversAsync(CancellationToken cancellation)
    {
        var request = new RangeRequest { Key = _live.Range.Key, RangeEnd = _live.Range.End, CountOnly = true };
        return move is { IsPrefix: true, IsRename: true }
            && await _live.ReadPageAsync(request, cancellation).ConfigureAwait(false) is { Count: > 0 and var left }
            ? $"Keys that somebody has written under the old name, {GoText.Quote(move.From.Span)}, meanwhile: {left}." : null;
    }

    private static MovedKey Unchanged(MovedKey key, long revision) =>
        key.HasChangedAfter(revision) ? throw PlanStoppedException.At(key.Copy) : key;

    private static void Require(bool isUnchanged)
    {
        if (!isUnchanged)
        {
            throw PlanStoppedException.Changed();
        }
    }

    /// <summary>
    /// Whether the sources, which are all gone, have their copies. A browser sends a request again if its connection closes
    /// before the response, and the first request may have done the work.
    /// </summary>
    private async Task<bool> IsRenamedAsync(long revision, CancellationToken cancellation) => move.IsRename
        && await _live.HasAsync(revision, cancellation).ConfigureAwait(false)
        && await ReadAsync(revision, cancellation).AllAsync(key => key.IsCopied, cancellation).ConfigureAwait(false);

    private async Task<long> ReadHeadAsync(CancellationToken cancellation) =>
        (await _live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;

    /// <summary>Reads the sources at a revision, or a later one after a compaction, and their present destinations.</summary>
    private IAsyncEnumerable<MovedKey> ReadAsync(long revision, CancellationToken cancellation)
    {
        IAsyncEnumerable<KeyValue> sources = _live.ReadAsync(revision, mayAdvance: true, cancellation, isExact: !move.IsPrefix);
        return _live.LookUpAsync(sources.Select(source => (Source: source, Then: DestinationOf(source))), each => each.Then.Key,
            each => each.Then.CalculateSize(), cancellation)
            .Select(each => new MovedKey(each.Item.Source, each.Now, each.Item.Then));
    }

    private KeyValue DestinationOf(KeyValue source)
    {
        ByteString key = UnsafeByteOperations.UnsafeWrap((byte[])[.. move.To.Span, .. source.Key.Span[move.From.Length..]]);

        // No destination may lie among the sources. All do if /a/ moves to /a/b/, and those of /a/b/b/ do if /a/b/ moves to /a/.
        return move.IsPrefix && key.Span.StartsWith(move.From.Span)
            ? throw new PlanStoppedException($"the new name of {GoText.Quote(source.Key.Span)} would still begin with "
                + $"{GoText.Quote(move.From.Span)}. Choose another name")
            : new KeyValue { Key = key, Value = source.Value, Lease = move.IsRename ? source.Lease : 0 };
    }
}
