using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Repairs the end of a log after a crash or a failed sync, before anything is appended.</summary>
internal static class WalRepair
{
    /// <summary>
    /// Cuts a segment off at the offset of an incomplete last record. Unless disk space is low, it first copies the whole segment
    /// to a file with the suffix ".broken".
    /// </summary>
    public static void RemoveTornRecord(IFileSystem files, IFile segment, long offset)
    {
        if (!DiskFullRetryFileSystem.IsLow(files))
        {
            using IFile copy = files.Open(segment.Path + ".broken", OpenMode.Create);
            copy.SetLength(0);
            var chunk = new byte[1024 * 1024];
            for (long position = 0; ;)
            {
                int count = segment.Read(position, chunk);
                if (count == 0)
                {
                    break;
                }

                copy.Write(position, chunk.AsSpan(0, count));
                position += count;
            }

            copy.Sync();
        }

        segment.SetLength(offset);
        segment.Sync();
    }

    /// <summary>
    /// Writes the last batch again, so that the next sync makes it durable. When a sync fails, Linux reports that only once and
    /// marks the pages as written. The next process then reads them from the cache, and its own syncs succeed without writing
    /// them (Rebello et al., "Can Applications Recover from fsync Failures?", 2020). Earlier batches are safe, because nothing is
    /// appended after a failed sync. Returns false if the cache has dropped such pages in the meantime; the log then has a
    /// different end and must be read again.
    /// </summary>
    public static bool RewriteLastBatch(IFile segment, WalSegmentReader read)
    {
        var chunk = new byte[(int)Math.Min(read.Offset - read.LastBatch, 1024 * 1024)];
        for (long offset = read.LastBatch; offset < read.Offset; offset += chunk.Length)
        {
            Span<byte> part = chunk.AsSpan(0, (int)Math.Min(chunk.Length, read.Offset - offset));
            segment.Read(offset, part);
            segment.Write(offset, part);
        }

        try
        {
            var written = new WalSegmentReader(segment, isLast: true, checksum: 0, read.LastBatch);
            while (written.Offset < read.Offset && written.TryRead(out _, out _))
            {
            }

            return written.Offset == read.Offset && written.Checksum == read.Checksum;
        }
        catch (WalException)
        {
            return false;
        }
    }
}
