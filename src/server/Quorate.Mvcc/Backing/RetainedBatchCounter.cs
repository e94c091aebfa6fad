namespace Quorate.Mvcc.Backing;

/// <summary>
/// Counts the memory of batches that are committed, but that readers keep alive through an old <see cref="BackendView"/>. It is
/// thread-safe.
/// </summary>
internal sealed class RetainedBatchCounter
{
    private long _changeBytes;
    private long _deletedKeyBytes;

    /// <summary>The bytes of the batches' own rows and changes.</summary>
    public long ChangeBytes => Volatile.Read(ref _changeBytes);

    /// <summary>The sum of <see cref="Batch.DeletedKeyBytes"/>.</summary>
    public long DeletedKeyBytes => Volatile.Read(ref _deletedKeyBytes);

    public void Add(Batch batch) => Change(batch, 1);

    public void Remove(Batch batch) => Change(batch, -1);

    private void Change(Batch batch, int sign)
    {
        Interlocked.Add(ref _changeBytes, sign * (batch.MemorySize - batch.DeletedKeyBytes));
        Interlocked.Add(ref _deletedKeyBytes, sign * batch.DeletedKeyBytes);
    }
}
