using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Admin.Plans;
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

    /// <summary>
    /// Whether a call of <see cref="WriteAsync"/> may repeat one that has done a part of the work, or all of it. A browser sends
    /// a request again if its connection closes before the response.
    /// </summary>
    public bool MayBeRepeated { get; init; }

    public LivePrefixClient Live => _live;

    /// <param name="report">Gets each step when it is written.</param>
    public PlanWriter CreateWriter(Action<PlanStep> report) => new(_live, move.Leases.NewTtl, report) { IsStrict = true };

    /// <summary>Reads the sources and their destinations. It writes nothing.</summary>
    /// <param name="earlier">The revision of a plan that was made earlier, and may be compacted; null to make a new plan.</param>
    /// <param name="show">Gets each key, in the order of their names.</param>
    /// <exception cref="PlanStoppedException">The keys cannot get these names, or there are none.</exception>
    public async Task<(MovePlan Plan, PlanReview Review)> PlanAsync(long? earlier, Func<MovedKey, Task> show,
        CancellationToken cancellation)
    {
        long head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
        if (earlier > head)
        {
            throw new PlanStoppedException($"the cluster has no revision {earlier}: it is at {head}");
        }

        await RequireSeparatorsAsync(head, cancellation).ConfigureAwait(false);
        var plan = new MovePlan(move, _live.ClusterId, earlier ?? head);
        PlanReview review = await PlanReview.BeginAsync(_live, move.Kind, move.Leases.NewTtl, cancellation).ConfigureAwait(false);
        await foreach (MovedKey key in ReadAsync(head, cancellation).ConfigureAwait(false))
        {
            plan.Add(earlier is { } revision ? Unchanged(key, revision) : key);
            await show(key).ConfigureAwait(false);
            foreach (PlanStep step in key.Steps)
            {
                review.Add(step);
            }
        }

        if (plan.Count + plan.Skipped == 0)
        {
            throw new PlanStoppedException(
                $"no key {(move.IsPrefix ? "begins with" : "is named")} {GoText.Quote(move.From.Span)}");
        }

        return (plan, review);
    }

    /// <summary>
    /// Whether the keys that were just found are those of an earlier plan, or what an interrupted rename has left of them.
    /// </summary>
    /// <remarks>
    /// A rename deletes its sources in the order of their names, and only when all are copied. So somebody else has deleted a
    /// source that is missing behind one that remains, or that was missing before the last copy was written. Nothing shows who
    /// has deleted the others, so they are only counted, in <see cref="MovePlan.Gone"/>.
    /// </remarks>
    /// <exception cref="PlanStoppedException">The copy of a source that somebody else has deleted remains.</exception>
    public async Task<bool> ContinuesAsync(MovePlan found, PlanDigest digest, CancellationToken cancellation)
    {
        if (found.Digest == digest)
        {
            return true;
        }

        if (!move.IsRename || found.Digest.Request != digest.Request)
        {
            return false;
        }

        if (!await _live.HasAsync(found.Revision, cancellation).ConfigureAwait(false))
        {
            throw new PlanStoppedException($"a key was deleted since the plan, and revision {found.Revision} is compacted, so "
                + "the new name may have copies of keys that somebody else has deleted. Check that, and make a new plan");
        }

        var whole = new MovePlan(move, _live.ClusterId, found.Revision);
        bool isBehindRemaining = false;
        long lastCopy = found.Revision, gone = 0, gaps = 0;
        MovedKey? firstGone = null, firstGap = null;
        await foreach ((MovedKey key, KeyValue? source) in ReadPastAsync(found.Revision, cancellation).ConfigureAwait(false))
        {
            whole.Add(key);
            if (source is not null)
            {
                isBehindRemaining = true;
                lastCopy = Math.Max(lastCopy, key.Now?.ModRevision ?? 0);
                continue;
            }

            // A destination that still has another value from before the plan is no copy.
            bool hasCopy = key.IsCopied || key.Now?.ModRevision > found.Revision;
            if (hasCopy && isBehindRemaining)
            {
                firstGap ??= key;
                gaps++;
            }
            else if (hasCopy)
            {
                firstGone ??= key;
                gone++;
            }
        }

        if (firstGap is not null)
        {
            throw PlanStoppedException.AtCopyOfDeleted(firstGap.Source, firstGap.Now!, gaps - 1);
        }

        if (found.Count == 0)
        {
            return whole.Digest == digest && whole.Copied == whole.Count;
        }

        bool areAllCopied = found.Copied == found.Count;
        if (firstGone is not null
            && (!areAllCopied || await CountSourcesAsync(lastCopy, cancellation).ConfigureAwait(false) < found.Count + gone))
        {
            throw PlanStoppedException.AtCopyOfDeleted(firstGone.Source, firstGone.Now!, gone - 1);
        }

        found.Gone = gone;
        return whole.Digest == digest && areAllCopied;
    }

    /// <summary>Writes a plan. Returns false, without a write, if it does not fit into the one transaction asked for.</summary>
    /// <param name="revision">The revision of the plan.</param>
    /// <param name="digest">Its <see cref="MovePlan.Digest"/>.</param>
    /// <param name="writer">From <see cref="CreateWriter"/>.</param>
    /// <exception cref="PlanStoppedException">A key is no longer as the plan showed it.</exception>
    public async Task<bool> WriteAsync(long revision, PlanDigest digest, bool isAtOnce, PlanWriter writer,
        CancellationToken cancellation)
    {
        List<PlanStep> steps = [];
        long head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
        var found = new MovePlan(move, _live.ClusterId, revision);
        await foreach (MovedKey key in ReadAsync(head, cancellation).ConfigureAwait(false))
        {
            found.Add(Unchanged(key, revision));
            if (isAtOnce && found.FitsTransaction && !key.IsSkipped)
            {
                steps.AddRange(key.Steps.Select(step => step.WithoutOldValues()));
            }
        }

        Require(found.Digest == digest
            || (MayBeRepeated && await ContinuesAsync(found, digest, cancellation).ConfigureAwait(false)));
        if (found.Obstacles().FirstOrDefault() is { } obstacle)
        {
            throw new PlanStoppedException(obstacle);
        }

        if (found.Count == 0)
        {
            return true;
        }

        if (isAtOnce)
        {
            return found.FitsTransaction
                && await writer.TryWriteAtOnceAsync([.. steps], NoNewSource(revision), cancellation).ConfigureAwait(false);
        }

        var copied = new MovePlan(move, _live.ClusterId, revision);
        await writer.WriteAsync(ReadCopiesAsync(copied, head, cancellation), cancellation).ConfigureAwait(false);
        if (move.IsRename)
        {
            await DeleteSourcesAsync(found, head, writer, cancellation).ConfigureAwait(false);
        }
        else
        {
            // A lease that has come or gone meanwhile changes which keys are skipped.
            Require(copied.Digest == found.Digest);
        }

        return true;
    }

    /// <summary>Returns the steps that the plan had at the revision before its first write, for going back.</summary>
    /// <exception cref="EtcdCompactedException">That revision is compacted.</exception>
    public IAsyncEnumerable<PlanStep> ReplayAsync(long start, CancellationToken cancellation) =>
        ReadAsync(start, cancellation, isOfPast: true).SelectMany(key => key.Steps.Reverse());

    /// <summary>After a rename, returns a warning if somebody has written to the old name again; otherwise null.</summary>
    public async Task<string?> FindLeftoversAsync(CancellationToken cancellation) =>
        move is { IsPrefix: true, IsRename: true }
        && await CountSourcesAsync(revision: 0, cancellation).ConfigureAwait(false) is > 0 and var left
            ? $"Keys that somebody has written under the old name, {GoText.Quote(move.From.Span)}, meanwhile: {left}." : null;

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
    /// Refuses prefixes whose last separator seems to be missing. They stay literal otherwise, because app.v1. is a good prefix.
    /// </summary>
    private async Task RequireSeparatorsAsync(long head, CancellationToken cancellation)
    {
        if (!move.IsPrefix || move.From.Span.EndsWith(move.Separator.Span))
        {
            return;
        }

        KeyMove corrected = move.WithSeparators();
        string from = GoText.Quote(move.From.Span);
        (_, long inFolder, long longer) = await _live.CountAsync(move.Separator, head, cancellation).ConfigureAwait(false);
        if (inFolder > 0 && move.To.Span.StartsWith(move.From.Span) && !corrected.To.Span.StartsWith(corrected.From.Span))
        {
            throw new MissingSeparatorException($"the new names would still begin with {from}", corrected);
        }

        if (inFolder > 0 && longer > 0)
        {
            throw new MissingSeparatorException(
                $"the prefix {from} also matches {ValueText.Keys(longer)} with a longer name beside that folder", corrected);
        }
    }

    /// <summary>The condition that a rename leaves no key behind under its old prefix; null for other requests.</summary>
    private Compare? NoNewSource(long revision) => move is not { IsPrefix: true, IsRename: true } ? null : new()
    {
        Key = _live.Range.Key,
        RangeEnd = _live.Range.End,
        Target = Compare.Types.CompareTarget.Mod,
        Result = Compare.Types.CompareResult.Less,
        ModRevision = revision + 1,
    };

    /// <summary>Returns the steps for the copies that are still missing, and adds all keys to a plan.</summary>
    private async IAsyncEnumerable<PlanStep> ReadCopiesAsync(MovePlan seen, long head,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (MovedKey key in ReadAsync(head, cancellation).ConfigureAwait(false))
        {
            seen.Add(Unchanged(key, seen.Revision));
            if (key is { IsSkipped: false, IsCopied: false })
            {
                yield return key.Copy;
            }
        }
    }

    /// <param name="copiedAt">The revision at which the sources were read for their copies.</param>
    private async Task DeleteSourcesAsync(MovePlan plan, long copiedAt, PlanWriter writer, CancellationToken cancellation)
    {
        long head = await ReadHeadAsync(cancellation).ConfigureAwait(false);
        IAsyncEnumerable<PlanStep> deletions = ReadAsync(head, cancellation).Select(VerifiedDeletion);

        // The first enumeration verifies all copies, and the second one deletes their sources.
        long deleted = 0;
        if (await deletions.LongCountAsync(cancellation).ConfigureAwait(false) == plan.Count)
        {
            await writer.WriteAsync(deletions.Select(step =>
            {
                deleted++;
                return step;
            }), cancellation).ConfigureAwait(false);

            // After a compaction, the second enumeration reads a later revision, which may lack a source.
            Require(deleted == plan.Count);
            return;
        }

        await foreach ((MovedKey key, KeyValue? source) in ReadPastAsync(copiedAt, cancellation).ConfigureAwait(false))
        {
            if (source is null && key.Now is { } copy)
            {
                throw PlanStoppedException.AtCopyOfDeleted(key.Source, copy);
            }
        }

        throw PlanStoppedException.Changed();

        PlanStep VerifiedDeletion(MovedKey key) =>
            Unchanged(key, plan.Revision).IsCopied ? key.Deletion : throw PlanStoppedException.At(key.Copy);
    }

    /// <summary>Reads the keys at an earlier revision, each with its source as it is now.</summary>
    private IAsyncEnumerable<(MovedKey Item, KeyValue? Now)> ReadPastAsync(long revision, CancellationToken cancellation) =>
        _live.LookUpAsync(ReadAsync(revision, cancellation), key => key.Source.Key, key => key.Source.CalculateSize(),
            cancellation);

    private async Task<long> CountSourcesAsync(long revision, CancellationToken cancellation)
    {
        KeyRange range = _live.Range;
        var request = new RangeRequest { Key = range.Key, RangeEnd = range.End, Revision = revision, CountOnly = true };
        return (await _live.ReadPageAsync(request, cancellation).ConfigureAwait(false)).Count;
    }

    public async Task<long> ReadHeadAsync(CancellationToken cancellation) =>
        (await _live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;

    /// <summary>Reads the sources at a revision, or a later one after a compaction, and their present destinations.</summary>
    /// <param name="isOfPast">Whether to read both at exactly that revision instead.</param>
    private IAsyncEnumerable<MovedKey> ReadAsync(long revision, CancellationToken cancellation, bool isOfPast = false)
    {
        IAsyncEnumerable<KeyValue> sources =
            _live.ReadAsync(revision, mayAdvance: !isOfPast, cancellation, isExact: !move.IsPrefix);
        return _live.LookUpAsync(sources.Select(source => (Source: source, Then: DestinationOf(source))), each => each.Then.Key,
            each => each.Then.CalculateSize(), cancellation, isOfPast ? revision : 0)
            .Select(each => new MovedKey(move, each.Item.Source, each.Now, each.Item.Then));
    }

    private KeyValue DestinationOf(KeyValue source)
    {
        ByteString key = move.NewNameOf(source.Key);

        // No destination may lie among the sources. All do if /a/ moves to /a/b/, and those of /a/b/b/ do if /a/b/ moves to /a/.
        return move.IsPrefix && key.Span.StartsWith(move.From.Span)
            ? throw new PlanStoppedException($"the new name of {GoText.Quote(source.Key.Span)} would still begin with "
                + $"{GoText.Quote(move.From.Span)}. Choose another name")
            : new KeyValue { Key = key, Value = source.Value, Lease = source.Lease };
    }
}
