using System.Threading.Channels;
using Quorate.Client;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Reads a watch ahead of a slow consumer. The client suspends the watch of a slow reader, and reopens a broken one only when its
/// reader asks for more. By then, the changes that it needs may be compacted.
/// </summary>
/// <param name="limit">The unconsumed bytes beyond which the watch is no longer read.</param>
internal sealed class WatchReadAhead(long limit)
{
    /// <summary>The estimated bytes of the objects around the key and value of an event.</summary>
    private const int Overhead = 300;

    private readonly Channel<WatchBatch> _batches = Channel.CreateUnbounded<WatchBatch>();
    private readonly Channel<bool> _consumed = Channel.CreateBounded<bool>(1);
    private long _bytes;

    /// <summary>Returns all batches of the watch, and only then throws the error that has ended it. Call this once.</summary>
    public async IAsyncEnumerable<WatchBatch> ReadAsync(IAsyncEnumerable<WatchBatch> watch)
    {
        using var stop = new CancellationTokenSource();
        Task filling = FillAsync(watch, stop.Token);
        try
        {
            await foreach (WatchBatch batch in _batches.Reader.ReadAllAsync().ConfigureAwait(false))
            {
                yield return batch;
                Interlocked.Add(ref _bytes, -SizeOf(batch));
                _consumed.Writer.TryWrite(true);
            }

            await filling.ConfigureAwait(false);
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await filling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static long SizeOf(WatchBatch batch) =>
        batch.Events.Sum(change => SizeOf(change.Pair) + SizeOf(change.Previous));

    private static long SizeOf(EtcdPair? pair) => pair is null ? 0 : (long)Overhead + pair.Key.Length + pair.Value.Length;

    private async Task FillAsync(IAsyncEnumerable<WatchBatch> watch, CancellationToken stop)
    {
        try
        {
            await foreach (WatchBatch batch in watch.WithCancellation(stop).ConfigureAwait(false))
            {
                Interlocked.Add(ref _bytes, SizeOf(batch));
                _batches.Writer.TryWrite(batch);
                while (Interlocked.Read(ref _bytes) > limit)
                {
                    await _consumed.Reader.ReadAsync(stop).ConfigureAwait(false);
                }
            }
        }
        finally
        {
            _batches.Writer.Complete();
        }
    }
}
