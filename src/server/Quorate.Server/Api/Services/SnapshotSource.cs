using Quorate.Mvcc.Reading;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Reads the bytes of a database for a client that saves a snapshot. They come from the database while the client receives them,
/// and from a copy in memory if it is slow.
/// </summary>
internal sealed class SnapshotSource(BoltReadTransaction database) : ISlowRead, IDisposable
{
    private const int BlobSize = 32 * 1024;

    private readonly Lock _lock = new();
    private Queue<byte[]>? _copied;
    private long _next;
    private bool _isClosed;

    public long Size { get; } = database.Size;

    public long Sent => Volatile.Read(ref _next);

    /// <summary>Returns the next part; null after the last one.</summary>
    public byte[]? Read()
    {
        lock (_lock)
        {
            if (_copied is null)
            {
                return ReadBlob();
            }

            return _copied.TryDequeue(out byte[]? blob) ? blob : null;
        }
    }

    public long? TryCopyRest(long limit)
    {
        if (!_lock.TryEnter())
        {
            return null;
        }

        try
        {
            long left = Size - _next;
            if (_isClosed || left > limit)
            {
                return _isClosed ? 0 : null;
            }

            var copied = new Queue<byte[]>();
            while (ReadBlob() is { } blob)
            {
                copied.Enqueue(blob);
            }

            _copied = copied;
            Close();
            return left;
        }
        finally
        {
            _lock.Exit();
        }
    }

    public void Abandon() => Dispose();

    public void Dispose()
    {
        lock (_lock)
        {
            Close();
        }
    }

    private byte[]? ReadBlob()
    {
        int length = (int)Math.Min(BlobSize, Size - _next);
        if (length == 0 || _isClosed)
        {
            return null;
        }

        byte[] blob = database.ReadCopy(_next, length);
        Volatile.Write(ref _next, _next + length);
        return blob;
    }

    private void Close()
    {
        if (!_isClosed)
        {
            _isClosed = true;
            database.Dispose();
        }
    }
}
