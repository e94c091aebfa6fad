using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>
/// Writes the planned steps of an undo, an import, a copy or a rename. Each transaction has the condition that its keys are still
/// as the plan showed them.
/// </summary>
/// <param name="newLeaseTtl">The TTL of a new lease for the keys whose lease has ended; null for no lease.</param>
/// <param name="report">Gets each step when it is done, with an action that tells whether it was written or skipped.</param>
internal sealed class PlanWriter(LivePrefixClient live, TimeSpan? newLeaseTtl, Action<PlanStep> report)
{
    // The most steps and bytes in one transaction. They fit a cluster's default limits, and are lowered when the cluster refuses
    // a transaction for its number of operations or its size.
    private int _maxSteps = 128;
    private long _maxBytes = 1 << 20;

    /// <summary>
    /// Whether a step that cannot be written, for example because its key has changed, ends the work with a
    /// <see cref="PlanStoppedException"/>. Otherwise that step is reported as skipped, and the others continue.
    /// </summary>
    public bool IsStrict { get; init; }

    /// <summary>
    /// The ID of the lease that was granted for the keys whose own lease has ended; 0 if none has been granted.
    /// </summary>
    public long NewLease { get; private set; }

    /// <summary>A revision by which all steps that were reported as written had been written; 0 if there are none.</summary>
    public long LastRevision { get; private set; }

    /// <summary>The bytes that a step adds to a transaction.</summary>
    public static long SizeOf(PlanStep step) =>
        (2L * step.Key.Length) + (step.Then?.Value.Length ?? 0) + (step.Guard?.Key.Length ?? 0)
        + (step.Heir is { } heir ? heir.Key.Length + heir.Value.Length : 0);

    /// <summary>Writes all steps in one transaction. Returns false, without a write, if it is too large.</summary>
    /// <param name="condition">A further condition of the transaction; null for none.</param>
    /// <exception cref="PlanStoppedException">A condition has failed, and nothing was written.</exception>
    public async Task<bool> TryWriteAtOnceAsync(PlanStep[] steps, Compare? condition, CancellationToken cancellation)
    {
        foreach (PlanStep step in steps)
        {
            await GrantLeaseAsync(step, cancellation).ConfigureAwait(false);
        }

        TxnRequest request = ToRequest(steps);
        request.Compare.AddRange(condition is null ? [] : [condition]);
        TxnResponse response;
        bool wasRepeated;
        try
        {
            (response, wasRepeated) = await live.CommitAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (IsTooLarge(error) || error.Kind == EtcdErrorKind.TooManyOperations)
        {
            return false;
        }

        if (!response.Succeeded)
        {
            if (!await LookUpAsync(steps, cancellation).AllAsync(each => IsDone(each.Item, each.Now), cancellation)
                .ConfigureAwait(false))
            {
                throw PlanStoppedException.Changed();
            }

            if (!wasRepeated)
            {
                await RequireNoCopyOfDeletedAsync(steps, cancellation).ConfigureAwait(false);
            }
        }

        LastRevision = live.LastRevision;
        Array.ForEach(steps, report);
        return true;
    }

    /// <exception cref="EtcdException">The cluster refused a write or is unavailable. Earlier steps stay written.</exception>
    public async Task WriteAsync(IAsyncEnumerable<PlanStep> steps, CancellationToken cancellation)
    {
        List<PlanStep> batch = [];
        long bytes = 0;
        bool wasAlone = false;
        await foreach (PlanStep step in steps.ConfigureAwait(false))
        {
            // A Kubernetes object gets a transaction, and thus a revision, of its own. After an interruption, a watcher of
            // Kubernetes resumes behind the revision of its last event, and would miss any further object of that revision.
            bool isAlone = KubernetesKeys.Contain(step);

            // A condition does not see the writes of its own transaction, so the heirs must have been written before.
            bool needsHeirs = step.Heir is not null && batch is [{ Heir: null }, ..];
            if (isAlone || wasAlone || needsHeirs || batch.Count >= _maxSteps || bytes + SizeOf(step) > _maxBytes)
            {
                await WriteBatchAsync([.. batch], cancellation).ConfigureAwait(false);
                batch.Clear();
                bytes = 0;
            }

            await GrantLeaseAsync(step, cancellation).ConfigureAwait(false);
            batch.Add(step.WithoutOldValues());
            bytes += SizeOf(step);
            wasAlone = isAlone;
        }

        await WriteBatchAsync([.. batch], cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a step exceeds the cluster's limit for a request. No call reports that limit, so the step is sent in a transaction
    /// that cannot write: its condition never holds, or it has no operations. The cluster then checks its size, but changes no
    /// key.
    /// </summary>
    /// <param name="isPreview">
    /// Whether nobody has agreed to a write yet. A step that clearly fits then adds nothing to the log, and the user needs no
    /// permission to write.
    /// </param>
    public async Task<bool> IsTooLargeAsync(PlanStep step, bool isPreview, CancellationToken cancellation)
    {
        if (isPreview && await ClearlyFitsAsync(step, cancellation).ConfigureAwait(false))
        {
            return false;
        }

        TxnRequest request = ToRequest([step]);
        (request.Compare[0].Result, request.Compare[0].ModRevision) = (Compare.Types.CompareResult.Less, 0);
        try
        {
            await live.CommitAsync(request, cancellation).ConfigureAwait(false);
            return false;
        }
        catch (EtcdException error) when (IsTooLarge(error) || error.Kind == EtcdErrorKind.LimitExceeded
            || (isPreview && error.Kind == EtcdErrorKind.PermissionDenied))
        {
            // LimitExceeded means that the prefix is full. That is no reason to stop here, because the plan's deletions may make
            // room before this step is written.
            return IsTooLarge(error);
        }
    }

    /// <summary>
    /// Tests the size of a step with a transaction that only compares. Such a request may exceed the limit by 512 KiB, so it is
    /// padded by that much, and by 1 KiB for the header of a log entry. A refusal proves nothing, because it may be due to that
    /// margin or to the limit of a proxy.
    /// </summary>
    private async Task<bool> ClearlyFitsAsync(PlanStep step, CancellationToken cancellation)
    {
        byte[] padding = new byte[(513 << 10) + (step.Guard?.Key.Length ?? 0)];
        ByteString[] values = [step.Then?.Value ?? ByteString.Empty, UnsafeByteOperations.UnsafeWrap(padding)];
        var request = new TxnRequest();
        request.Compare.AddRange(
            values.Select(value => new Compare { Key = step.Key, Target = Compare.Types.CompareTarget.Value, Value = value }));
        try
        {
            await live.CommitAsync(request, cancellation).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException)
        {
            return false;
        }
    }

    private static bool IsTooLarge(EtcdException error) =>
        error.Kind is EtcdErrorKind.RequestIsTooLarge or EtcdErrorKind.MessageIsTooLarge;

    private async ValueTask GrantLeaseAsync(PlanStep step, CancellationToken cancellation)
    {
        if (step.HasLeaseEnded && NewLease == 0 && newLeaseTtl is { } ttl)
        {
            NewLease = await live.GrantAsync(ttl, cancellation).ConfigureAwait(false);
        }
    }

    private IAsyncEnumerable<(PlanStep Item, KeyValue? Now)> LookUpAsync(PlanStep[] steps, CancellationToken cancellation) =>
        live.LookUpAsync(steps.ToAsyncEnumerable(), step => step.Key, SizeOf, cancellation);

    /// <summary>
    /// Stops a rename if somebody else has deleted one of its sources, whose copy would outlive that deletion unnoticed.
    /// The copy is never deleted: another run of the same rename may have deleted the source, and the copy is then all there is.
    /// </summary>
    /// <param name="done">Steps whose keys are as they should be, although this writer has not written them.</param>
    private async Task RequireNoCopyOfDeletedAsync(IEnumerable<PlanStep> done, CancellationToken cancellation)
    {
        foreach (PlanStep step in done)
        {
            if (step is { Then: null, Now: { } source, Guard.Key: { } name }
                && await live.ReadKeyAsync(name, revision: 0, cancellation).ConfigureAwait(false) is { } copy)
            {
                throw PlanStoppedException.AtCopyOfDeleted(source, copy);
            }
        }
    }

    private long LeaseOf(PlanStep step) => step.HasLeaseEnded ? NewLease : step.Then?.Lease ?? 0;

    /// <summary>
    /// Whether a key has the state that its step gives it. If the response to a transaction was lost, it was sent again, and then
    /// failed because of its first write. Such a key therefore counts as written.
    /// </summary>
    private bool IsDone(PlanStep step, KeyValue? now) => now?.Value == step.Then?.Value && (now?.Lease ?? 0) == LeaseOf(step);

    private void Skip(PlanStep step, PlanAction reason)
    {
        PlanStep skipped = step with { Action = reason };
        report(IsStrict ? throw PlanStoppedException.At(skipped) : skipped);
    }

    /// <summary>
    /// Writes a batch in one transaction. If that fails, it calls itself only with fewer steps, so the recursion ends.
    /// </summary>
    private async Task WriteBatchAsync(PlanStep[] batch, CancellationToken cancellation)
    {
        if (batch.Length == 0)
        {
            return;
        }

        bool wasRepeated;
        try
        {
            (TxnResponse response, wasRepeated) = await live.CommitAsync(ToRequest(batch), cancellation).ConfigureAwait(false);
            if (response.Succeeded)
            {
                LastRevision = response.Header.Revision;
                Array.ForEach(batch, report);
                return;
            }
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.PermissionDenied
            && batch.Any(step => step is { Then.Lease: not 0, HasLeaseEnded: false }))
        {
            // A put with a lease needs the permission to write all keys of that lease, even those outside the prefix. The refusal
            // may therefore concern only some steps, which splitting the batch finds.
            await SplitAsync(batch, PlanAction.SkipDenied, cancellation).ConfigureAwait(false);
            return;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.LimitExceeded
            && Array.FindIndex(batch, step => step.Then is not null) is > 0 and int firstPut)
        {
            // The cluster checks the limit of a prefix without counting the room that deletions in the same transaction would
            // make, so the deletions are written first, in their own transaction.
            await WriteBatchAsync(batch[..firstPut], cancellation).ConfigureAwait(false);
            await WriteBatchAsync(batch[firstPut..], cancellation).ConfigureAwait(false);
            return;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.LeaseNotFound || IsTooLarge(error)
            || (error.Kind == EtcdErrorKind.TooManyOperations && batch.Length > 1))
        {
            if (error.Kind == EtcdErrorKind.TooManyOperations)
            {
                _maxSteps = Math.Min(_maxSteps, batch.Length / 2);
            }
            else if (IsTooLarge(error) && batch.Length > 1)
            {
                _maxBytes = Math.Min(_maxBytes, batch.Sum(SizeOf) / 2);
            }

            await SplitAsync(batch, IsTooLarge(error) ? PlanAction.SkipTooLarge : PlanAction.SkipLeaseEnded, cancellation)
                .ConfigureAwait(false);
            return;
        }

        // A condition has failed, so the steps whose keys have changed are dropped. There may seem to be none: a guard may have
        // changed, or somebody has created a missing key and deleted it again, so that its condition holds once more. The batch
        // then ends the work or is split, so that the retries still end.
        PlanStep[] rest = await RemoveChangedAsync(batch, wasRepeated, cancellation).ConfigureAwait(false);
        if (IsStrict && rest.Length == batch.Length)
        {
            throw PlanStoppedException.Changed();
        }

        await (rest.Length < batch.Length ? WriteBatchAsync(rest, cancellation)
            : SplitAsync(batch, PlanAction.SkipChanged, cancellation)).ConfigureAwait(false);
    }

    /// <summary>Writes the halves of a batch that has failed. A single step is skipped for the given reason.</summary>
    private async Task SplitAsync(PlanStep[] batch, PlanAction reason, CancellationToken cancellation)
    {
        if (batch is [var only])
        {
            Skip(only, reason);
            return;
        }

        int half = batch.Length / 2;
        await WriteBatchAsync(batch[..half], cancellation).ConfigureAwait(false);
        await WriteBatchAsync(batch[half..], cancellation).ConfigureAwait(false);
    }

    /// <summary>Reports the steps whose keys have changed, and returns the others.</summary>
    private async Task<PlanStep[]> RemoveChangedAsync(PlanStep[] batch, bool wasRepeated, CancellationToken cancellation)
    {
        List<PlanStep> rest = [], done = [], changed = [];
        await foreach ((PlanStep step, KeyValue? now) in LookUpAsync(batch, cancellation).ConfigureAwait(false))
        {
            List<PlanStep> ifChanged = IsDone(step, now) ? done : changed;
            (now?.ModRevision == step.Now?.ModRevision ? rest : ifChanged).Add(step);
        }

        // A transaction is atomic, so an earlier attempt can have done these steps only if it has done all of them.
        bool mayBeOwnWork = wasRepeated && rest.Count == 0;
        if (!mayBeOwnWork && changed.Count == 0)
        {
            await RequireNoCopyOfDeletedAsync(done, cancellation).ConfigureAwait(false);
        }

        if (done.Count > 0)
        {
            LastRevision = live.LastRevision;
        }

        done.ForEach(report);
        changed.ForEach(step => Skip(step, PlanAction.SkipChanged));
        return [.. rest];
    }

    private TxnRequest ToRequest(PlanStep[] batch)
    {
        var request = new TxnRequest();
        HashSet<ByteString> compared = [];
        foreach (PlanStep step in batch)
        {
            ByteString key = step.Key;
            RequireUnchanged(key, step.Now);
            if (step.Guard is { } guard)
            {
                RequireUnchanged(guard.Key, guard);
            }

            if (step.Heir is { } heir)
            {
                request.Compare.Add(
                    new Compare { Key = heir.Key, Target = Compare.Types.CompareTarget.Value, Value = heir.Value });
            }

            request.Success.Add(step.Then is { } then
                ? new RequestOp { RequestPut = new PutRequest { Key = key, Value = then.Value, Lease = LeaseOf(step) } }
                : new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } });
        }

        return request;

        // For a key that does not exist, the comparison sees the modification revision 0.
        void RequireUnchanged(ByteString key, KeyValue? planned)
        {
            if (compared.Add(key))
            {
                request.Compare.Add(
                    new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, ModRevision = planned?.ModRevision ?? 0 });
            }
        }
    }
}
