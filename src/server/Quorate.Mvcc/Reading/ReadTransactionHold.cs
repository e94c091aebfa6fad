using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>Holds one committed state of the whole database, for a copy or a hash. It disposes the transaction.</summary>
internal sealed class ReadTransactionHold(BoltReadTransaction transaction) : LongReadHold
{
    private BoltReadTransaction? _transaction = transaction;

    /// <inheritdoc cref="BoltReadTransaction.Size"/>
    public long Size { get; } = transaction.Size;

    public override BoltReadTransaction? Pages => _transaction;

    /// <summary>
    /// Runs a short function on the read transaction, which stays open meanwhile. If the hold has ended, it throws the error that
    /// ended it, or <c>ObjectDisposedException</c>.
    /// </summary>
    public T Read<T>(Func<BoltReadTransaction, T> step)
    {
        using Lock.Scope scope = Enter();
        return step(_transaction ?? throw Failure);
    }

    /// <summary>
    /// Returns a copy of the database file in parts of at most <paramref name="size"/> bytes. The hold ends when the last part is
    /// read.
    /// </summary>
    public IEnumerable<byte[]> ReadParts(int size)
    {
        for (long offset = 0; offset < Size; offset += size)
        {
            byte[] part = Read(state => state.ReadCopy(offset, (int)Math.Min(size, Size - offset)));
            if (offset + size >= Size)
            {
                Dispose();
            }

            yield return part;
        }
    }

    protected override void Release()
    {
        _transaction!.Dispose();
        _transaction = null;
    }
}
