using Quorate.Storage.Bolt;

namespace Quorate.Server.Peers;

/// <summary>
/// Sends one state of the database as a whole file, at the receiver's pace and without a pause of its own: receivers give up
/// after a few silent seconds. While the state is open, the pages that writes free stay in use. So the copy is given up when it
/// has cost half of the room that the member had left. The next attempt reuses these pages, so attempts do not add up.
/// </summary>
/// <param name="database">The state. It is disposed with this object.</param>
/// <param name="sizeInUse">Returns the bytes of the database that are in use now.</param>
/// <param name="capacity">The size in bytes at which the file raises the alarm NOSPACE or fills the disk.</param>
internal sealed class WholeCopy(BoltReadTransaction database, Func<long> sizeInUse, long capacity, TimeProvider time)
    : IDisposable
{
    private const int Part = 1 << 20;

    /// <summary>How long a receiver may take for a part. Its disk may be slow.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(1);

    private readonly long _inUseBefore = sizeInUse();
    private readonly Lock _lock = new();
    private bool _isDisposed;

    public long Size => database.Size;

    /// <exception cref="IOException">The receiver is too slow.</exception>
    public async Task WriteToAsync(Func<byte[], CancellationToken, Task> write, CancellationToken cancellation)
    {
        using var stuck = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        for (long offset = 0; offset < Size; offset += Part)
        {
            long start = time.GetTimestamp();
            Task writing = write(Read(offset), stuck.Token);
            do
            {
                await writing.WaitAsync(s_checkInterval, time, CancellationToken.None)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (FindAbortReason(writing.IsCompleted ? TimeSpan.Zero : time.GetElapsedTime(start)) is { } reason)
                {
                    // The caller disposes the stream, so the pending write must end first.
                    await stuck.CancelAsync().ConfigureAwait(false);
                    throw new IOException(reason);
                }
            }
            while (!writing.IsCompleted);
            await writing.ConfigureAwait(false);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            database.Dispose();
        }
    }

    /// <summary>Returns why an open state must be abandoned; null while it has cost at most half of the room.</summary>
    public static string? FindExcessiveCost(long inUseBefore, long inUse, long capacity) =>
        inUse - inUseBefore <= (capacity - inUseBefore) / 2
            ? null
            : $"the receiver is too slow: writes have taken {inUse - inUseBefore} bytes meanwhile, half of what the quota and "
                + "the disk leave; write less during the transfer, or make room";

    private string? FindAbortReason(TimeSpan waited)
    {
        if (FindExcessiveCost(_inUseBefore, sizeInUse(), capacity) is { } reason)
        {
            return reason;
        }

        return waited >= Patience ? $"the receiver has taken nothing for {Patience.TotalSeconds} s" : null;
    }

    private byte[] Read(long offset)
    {
        // The state is in mapped memory, which must not be accessed after it was disposed.
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return database.ReadCopy(offset, (int)Math.Min(Part, Size - offset));
        }
    }
}
