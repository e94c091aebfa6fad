using Grpc.Core;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Commands;

/// <summary>Writes the keys of a source to a destination, and then their changes, for "make-mirror".</summary>
/// <param name="warnings">Is told which keys stay at the destination although the source lacks them, or will.</param>
internal sealed class Mirror(EtcdClient source, EtcdClient destination, MirroredKeys keys, int mostOperations,
    TextWriter warnings)
{
    /// <summary>The most bytes that one transaction of the first copy has, unless a single key is larger.</summary>
    private const int MaxBatchBytes = 512 << 10;

    private readonly int _mostOperations = mostOperations;
    private int _batchSize = mostOperations;
    private long _applied;
    private bool _hasWarnedOfLease;

    /// <summary>The number of copied keys and changes.</summary>
    public long Applied => Interlocked.Read(ref _applied);

    /// <summary>Copies the keys at one revision of the source.</summary>
    public async Task CopyAsync(long revision)
    {
        List<EtcdPair> batch = [];
        long bytes = 0;
        await foreach (EtcdPair pair in source.ReadAllAsync(keys.Range, 1000, revision).Where(pair => keys.Includes(pair.Lease))
            .ConfigureAwait(false))
        {
            WarnOfLease(pair);
            bytes += pair.Key.Length + pair.Value.Length;
            if (bytes > MaxBatchBytes)
            {
                await PutAsync(batch).ConfigureAwait(false);
                (batch, bytes) = ([], pair.Key.Length + pair.Value.Length);
            }

            batch.Add(pair);
        }

        await PutAsync(batch).ConfigureAwait(false);
    }

    /// <summary>
    /// Right after the first copy, says how many other keys the destination has. It never fails, because a mirror needs no
    /// permission to read there.
    /// </summary>
    public async Task WarnOfOtherKeysAsync()
    {
        string place = keys.To.IsEmpty ? "" : $" under {GoText.Quote(keys.To.Span)}";
        string warning;
        try
        {
            KeyRange range = KeyRange.Prefix((EtcdBytes)keys.To.Memory);
            long others = await destination.CountAsync(range).ConfigureAwait(false) - Applied;
            if (others <= 0)
            {
                return;
            }

            warning = $"the destination keeps {ValueText.Keys(others)}{place} that this run has not copied";
        }
        catch (EtcdException error)
        {
            warning = $"the destination keeps any other keys{place}, which cannot be counted ({error.Message})";
        }

        await warnings.WriteLineAsync($"Warning: {warning}. The source may have deleted them; see --delete")
            .ConfigureAwait(false);
    }

    /// <summary>Applies the changes from a revision on, until the watch fails.</summary>
    public async Task FollowAsync(long revision, MirrorProgress? progress)
    {
        // The rest of the heap is for decoding and garbage.
        var ahead = new WatchReadAhead(Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, 2L << 30));
        var options = new WatchOptions { StartRevision = revision, WithPrevious = keys.SkipsLeased };
        await foreach (WatchBatch batch in ahead.ReadAsync(source.WatchAsync(keys.Range, options)).ConfigureAwait(false))
        {
            foreach (IGrouping<long, WatchEvent> changes in batch.Events.GroupBy(change => change.Pair.ModRevision))
            {
                await (progress?.TrackAsync(changes, () => ApplyAsync(changes)) ?? ApplyAsync(changes)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Puts keys in as few transactions as the destination takes. Its limits may be lower than the defaults, so a refused
    /// transaction is halved. Only the refusal of a single key is an error, or a full prefix, which no smaller transaction cures.
    /// </summary>
    private async Task PutAsync(List<EtcdPair> pairs)
    {
        for (int done = 0; done < pairs.Count;)
        {
            Operation[] steps = [.. pairs.Skip(done).Take(_batchSize)
                .Select(pair => Operation.Put(keys.DestinationOf(pair.Key), pair.Value))];
            try
            {
                if (steps.Length > 1)
                {
                    await CommitAsync(steps).ConfigureAwait(false);
                }
                else
                {
                    EtcdPair pair = pairs[done];
                    await destination.AtAllowedRateAsync(() => destination.PutAsync(keys.DestinationOf(pair.Key), pair.Value),
                        default).ConfigureAwait(false);
                }

                done += steps.Length;
                Interlocked.Add(ref _applied, steps.Length);
            }
            catch (EtcdException error) when (steps.Length > 1 && error.Kind != EtcdErrorKind.LimitExceeded
                && error.Code is StatusCode.InvalidArgument or StatusCode.ResourceExhausted)
            {
                _batchSize = steps.Length / 2;
            }
        }
    }

    /// <summary>Applies the changes of one revision, in a single transaction if the limit of operations allows it.</summary>
    private async Task ApplyAsync(IEnumerable<WatchEvent> changes)
    {
        List<Operation> operations = [];
        foreach (WatchEvent change in changes)
        {
            WarnOfLease(change.Pair);
            if (keys.OperationFor(change) is { } operation)
            {
                operations.Add(operation);
            }
        }

        foreach (Operation[] steps in operations.Chunk(_mostOperations))
        {
            await CommitAsync(steps).ConfigureAwait(false);
            Interlocked.Add(ref _applied, steps.Length);
        }
    }

    private Task<TransactionResult> CommitAsync(Operation[] steps) =>
        destination.AtAllowedRateAsync(() => destination.CommitAsync(new EtcdTransaction().Then(steps)), default);

    private void WarnOfLease(EtcdPair pair)
    {
        if (pair.Lease != 0 && !keys.SkipsLeased && !_hasWarnedOfLease)
        {
            _hasWarnedOfLease = true;
            warnings.WriteLine($"Warning: keys with a lease, such as {GoText.Quote(pair.Key.Span)}, are copied without it. If "
                + "the mirror stops, the copies stay, and such a lock is never released; see --leased-keys");
        }
    }
}
