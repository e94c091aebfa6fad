using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Server.Peers;

/// <summary>
/// The receiving side of a <see cref="PreCopy"/>: a file that is filled by many requests and survives a restart. A member has at
/// most one. The caller handles one request at a time, and <c>_lock</c> keeps such a request from racing with the timer that
/// deletes an abandoned file.
/// </summary>
internal sealed class SnapshotPreCopyReceiver : IDisposable
{
    /// <summary>
    /// The largest size in bytes that a sender may claim. The database may grow during a request, so no exact size can be
    /// enforced, and this only refuses absurd numbers.
    /// </summary>
    public const long MaxSize = 1L << 43;

    private readonly PeerTransport _transport;
    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ITimer _expiry;
    private readonly Lock _lock = new();
    private SnapshotPreCopyHeader? _last;
    private TransferProgress? _progress;

    public SnapshotPreCopyReceiver(PeerTransport transport, IFileSystem files, string directory)
    {
        (_transport, _files, _directory) = (transport, files, directory);
        Space = new SnapshotSpaceCheck(files, directory, transport.Time);
        _expiry = transport.Time.CreateTimer(_ => Discard(), null, PreCopy.Lifetime, Timeout.InfiniteTimeSpan);
    }

    public SnapshotSpaceCheck Space { get; }

    public string? Progress => _progress?.Text ?? Space.Refusal;

    /// <summary>
    /// Deletes the file of an earlier copy to make room for a new database. Returns the reason if the disk is still too full, and
    /// null if the transfer may begin.
    /// </summary>
    /// <param name="first">The first request of a copy in parts; null for a database in one piece.</param>
    public string? FindLackOfRoom(SnapshotPreCopyHeader? first)
    {
        if (first is not null && (first.Copy == _last?.Copy || _files.FileExists($"{_directory}/{NameOf(first)}")))
        {
            // This is a late duplicate of the request that began a copy. The file belongs to that copy, and must stay.
            return null;
        }

        Discard();
        return Space.TryBegin(first?.Total ?? 0) ? null : Space.Refusal;
    }

    /// <summary>Stores the pages of a request durably. Returns false if the request does not continue the file.</summary>
    /// <param name="index">For the last request, the index of the snapshot whose database the file becomes.</param>
    /// <exception cref="IOException">The request broke off, or the disk has failed.</exception>
    /// <exception cref="FormatException">The body is malformed.</exception>
    public async Task<bool> StoreAsync(ulong sender, SnapshotPreCopyHeader part, Stream body, ulong? index,
        CancellationToken cancellation)
    {
        string name = NameOf(part);
        using IFile? file = Open(sender, part, $"{_directory}/{name}");
        if (file is null)
        {
            return false;
        }

        bool isReceived = false;
        try
        {
            long size = index is null ? MaxSize : part.Total;
            await IncrementalCopy.StoreAsync(body, file, size, cancellation).ConfigureAwait(false);
            isReceived = true;
            file.Sync();
            if (index is not null)
            {
                file.SetLength(part.Total);
                Complete(name, index.Value);
            }

            return true;
        }
        catch (Exception error) when (error is StorageException || (isReceived && error is IOException))
        {
            // The disk is full or broken. Give up the copy, so that the member's own log and database can use its space.
            Discard();
            throw new IOException(error.Message, error);
        }
    }

    /// <summary>Deletes the partly received database, if there is one, and stops reporting its progress.</summary>
    public void Discard()
    {
        lock (_lock)
        {
            _progress?.Dispose();
            _progress = null;
            try
            {
                foreach (string name in _files.List(_directory)
                    .Where(name => name.StartsWith(SnapshotFiles.StagedPrefix, StringComparison.Ordinal)))
                {
                    _files.Delete($"{_directory}/{name}");
                }
            }
            catch (IOException error)
            {
                _transport.Log.Warn("failed to delete a partly received database", ("error", error.Message));
            }
        }
    }

    public void Dispose() => _expiry.Dispose();

    private static string NameOf(SnapshotPreCopyHeader part) => $"{SnapshotFiles.StagedPrefix}{part.Copy:x}";

    private IFile? Open(ulong sender, SnapshotPreCopyHeader part, string path)
    {
        lock (_lock)
        {
            // Refuse a request that arrives out of order, because it would overwrite newer pages with older ones. Request 0 must
            // find no file, and every later request must find one.
            if ((part.Copy == _last?.Copy && part.Number <= _last.Number) || (part.Number > 0) != _files.FileExists(path))
            {
                return null;
            }

            if (part.Number == 0)
            {
                Discard();
                _files.Open(path, OpenMode.CreateNew).Dispose();
                _files.SyncDirectory(_directory);
            }

            _last = part;
            _expiry.Change(PreCopy.Lifetime, Timeout.InfiniteTimeSpan);
            (_progress ??= new TransferProgress(_transport, sender, isSending: false)).Report(part.Done, part.Total);
            return _files.Open(path, OpenMode.ReadWrite);
        }
    }

    private void Complete(string name, ulong index)
    {
        lock (_lock)
        {
            if (!_files.FileExists($"{_directory}/{name}"))
            {
                throw new IOException("the partly received database was deleted");
            }

            using var database = new IncomingDatabase(_files, _directory, name);
            database.Complete(index);
            Discard();
        }
    }
}
