using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>
/// The temporary file of a database that a leader is sending (spec 05 §7.1). It gets its final name only when it is complete and
/// durable. Disposing it before that deletes it.
/// </summary>
internal sealed class IncomingDatabase : IDisposable
{
    private readonly IFileSystem _files;
    private readonly SnapshotFiles _snapshots;
    private readonly string _path;

    /// <summary>Opens the file of this name in a directory of snapshots, or creates it.</summary>
    public IncomingDatabase(IFileSystem files, string directory, string name)
    {
        _files = files;
        _snapshots = new SnapshotFiles(files, directory);
        _path = $"{directory}/{name}";
        File = files.Open(_path, OpenMode.Create);
    }

    public IFile File { get; }

    /// <summary>
    /// Makes the database durable under the name "INDEX.snap.db", which belongs to the snapshot at this log index. If a file of
    /// that name exists already, that file is kept instead.
    /// </summary>
    /// <exception cref="IOException">The disk has failed. The snapshot must not be used.</exception>
    public void Complete(ulong index)
    {
        File.Sync();
        if (!_files.FileExists(_snapshots.DatabasePathOf(index)))
        {
            _files.Move(_path, _snapshots.DatabasePathOf(index));
        }

        // Sync the directory even if the file had its final name already: an earlier attempt may have failed at this step.
        _files.SyncDirectory(_snapshots.Directory);
    }

    public void Dispose()
    {
        File.Dispose();
        if (_files.FileExists(_path))
        {
            _files.Delete(_path);
        }
    }
}
