using System.Runtime.InteropServices;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Stores the key index in a file next to the database, so that a start does not have to read every row. The file has the index
/// at some revision. A start loads it and reads only the rows after that revision. The newest meta page of the database has the
/// random id of the file. If there is no intact file with this id, the start reads every row.
/// </summary>
/// <remarks>
/// The result is always the same as from reading every row, for these reasons:
/// <list type="number">
/// <item>Each commit either repeats the id or leaves it out, and only this class repeats it. Go etcd, older versions of Quorate
/// and all other tools leave it out, as do copies for snapshots. So between the state in the file and the state with its id, all
/// commits were made with this class, no matter which files were copied, restored or renamed.</item>
/// <item>The file is written while keys change, so it may have parts of changes that are newer than its revision. The first
/// commit with the id is made after the file is complete and synced, and includes everything that was changed until then. So for
/// each such key the database has a row after the file's revision, and this row takes precedence.</item>
/// <item>Rows never change, and only compactions remove them. The start applies the last compaction to the loaded index, which
/// has the same effect as all compactions in order. An unfinished one finds its remaining rows in the database.</item>
/// <item>If a compaction removes a row after the file's revision, nothing else may tell that its key has changed. So the commit
/// that removes the first such row leaves the id out, and a file that is still being written is given up
/// (<see cref="RemoveRow"/>).</item>
/// </list>
/// The applier calls <see cref="Begin"/>, <see cref="Adopt"/> and the functions for rows; the committer calls <see cref="Step"/>
/// and <see cref="HandleCommit"/>.
/// </remarks>
internal sealed class StoredIndexFiles(IFileSystem files, string path)
{
    private const int BytesOfRow = 64;

    private UInt128 _id;
    private long _revision;
    private long _length;
    private long _rows;
    private StoredIndexReader? _stored;
    private Draft? _draft;
    private UInt128 _committed;

    /// <summary>The number at the end of the current file's name, 0 or 1. The next file gets the other number.</summary>
    private int _place;

    /// <summary>The id of the valid index file, which the next commit records in the database; 0 if no file is valid.</summary>
    public UInt128 Id => _id;

    /// <summary>Whether a new file is complete and its id has to be committed.</summary>
    public bool IsReady => Volatile.Read(ref _draft) is { IsWhole: true, IsGivenUp: false };

    /// <summary>Whether <see cref="Step"/> has something to do.</summary>
    public bool IsWriting => Volatile.Read(ref _draft) is { } draft && (draft.IsGivenUp || !draft.IsWhole);

    /// <summary>
    /// Opens and verifies the index file that has this id, and keeps it for <c>DetachStored</c>. Returns false if there is none
    /// or it is damaged.
    /// </summary>
    public bool TryOpen(UInt128 id)
    {
        for (int place = 0; place < 2 && _stored is null; place++)
        {
            if (StoredIndexReader.TryRead(files, PathOf(place), id) is { } stored)
            {
                _stored = stored;
                (_id, _revision, _length, _place) = (id, stored.Revision, stored.Length, place);
            }
        }

        return _stored is not null;
    }

    /// <summary>Deletes the index files except the one that <c>TryOpen</c> has accepted; both if it has accepted none.</summary>
    public void DeleteOthers()
    {
        for (int place = 0; place < 2; place++)
        {
            if (_id == 0 || place != _place)
            {
                Delete(PathOf(place));
            }
        }
    }

    /// <summary>Returns the index that <see cref="TryOpen"/> has loaded, once. The caller must dispose it.</summary>
    public StoredIndexReader? DetachStored()
    {
        StoredIndexReader? stored = _stored;
        _stored = null;
        return stored;
    }

    /// <summary>
    /// Adds new rows to the bytes that a start would have to read after loading the file. <c>IsWorthwhile</c> uses that sum to
    /// decide when a new file is due.
    /// </summary>
    public void AddRow(long length, long count = 1) => _rows += length + (count * BytesOfRow);

    /// <summary>
    /// Called when a compaction removes a row. If the row is newer than the current file or the one being written, a start could
    /// no longer learn of that change, so that file is invalidated.
    /// </summary>
    public void RemoveRow(long main)
    {
        if (main > _revision)
        {
            _id = 0;
        }

        if (Volatile.Read(ref _draft) is { } draft && main > draft.Revision)
        {
            draft.IsGivenUp = true;
        }
    }

    /// <summary>Invalidates all files, because the database is replaced.</summary>
    public void Reset()
    {
        _id = 0;
        DetachStored()?.Dispose();
        if (Volatile.Read(ref _draft) is { } draft)
        {
            draft.IsGivenUp = true;
        }
    }

    /// <summary>
    /// Whether a start would have to read so much that a new file is worth writing. Without a valid file it would read the whole
    /// database. With one it would read the newer rows, whose weighted size must then also reach twice that of the file. The
    /// result is false while a new file is under way.
    /// </summary>
    /// <param name="size">The size of the database in bytes.</param>
    /// <param name="least">The weighted number of bytes below which a new file is never worth writing.</param>
    /// <param name="weight">The factor by which the bytes that a start would have to read are multiplied.</param>
    public bool IsWorthwhile(long size, long least, int weight) => Volatile.Read(ref _draft) is null
        && (_id == 0 ? size : _rows) * weight >= Math.Max(least, _id == 0 ? 0 : 2 * _length);

    /// <summary>
    /// Whether a valid file is older than a revision, and no newer file is under way. A compaction at that revision may then
    /// remove a row that is newer than the file, which invalidates the file.
    /// </summary>
    public bool IsOlderThan(long revision) => Volatile.Read(ref _draft) is null && _id != 0 && _revision < revision;

    /// <summary>Begins a new file, which <see cref="Step"/> writes. The applier calls it between two log entries.</summary>
    public void Begin(long revision, KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf)
    {
        // A new GUID serves as the file's id, because its 122 random bits make a repetition practically impossible.
        UInt128 id = MemoryMarshal.Read<UInt128>(Guid.NewGuid().ToByteArray());
        Volatile.Write(ref _draft, new Draft(id, revision, index, leaseOf, 1 - _place, _rows));
    }

    /// <summary>Writes the next part of the file. Returns false if there is nothing left to do.</summary>
    /// <exception cref="IOException">Writing failed. The file was deleted.</exception>
    public bool Step()
    {
        if (Volatile.Read(ref _draft) is not { } draft)
        {
            return false;
        }

        if (draft.IsGivenUp)
        {
            GiveUp(draft);
            return false;
        }

        try
        {
            return !draft.IsWhole && Write(draft);
        }
        catch (IOException)
        {
            GiveUp(draft);
            throw;
        }
    }

    /// <summary>Switches to a new file if it is complete. The applier calls it when it closes a batch.</summary>
    public void Adopt()
    {
        if (IsReady && _draft is { } draft)
        {
            (_id, _revision, _length, _place) = (draft.Id, draft.Revision, draft.Length, draft.Place);
            _rows -= draft.Rows;
            Volatile.Write(ref _draft, null);
        }
    }

    /// <summary>
    /// Called after each commit with the id that it has recorded. Once the id of a new file is committed, no start needs the
    /// previous file, so it is deleted.
    /// </summary>
    public void HandleCommit(UInt128 id)
    {
        if (id == _committed)
        {
            return;
        }

        _committed = id;

        // Delete the other file, unless a newer index is already being written under its name.
        if (id != 0 && id == _id && Volatile.Read(ref _draft) is null)
        {
            Delete(PathOf(1 - _place));
        }
    }

    /// <summary>Deletes both stored index files, "path.0" and "path.1". Returns false if neither exists.</summary>
    public static bool Forget(IFileSystem files, string path)
    {
        bool any = false;
        for (int place = 0; place < 2; place++)
        {
            if (files.FileExists(PathOf(path, place)))
            {
                files.Delete(PathOf(path, place));
                any = true;
            }
        }

        return any;
    }

    private static string PathOf(string path, int place) => $"{path}.{place}";

    private string PathOf(int place) => PathOf(path, place);

    /// <summary>Writes a part of a file. Returns false if that has completed it.</summary>
    private bool Write(Draft draft)
    {
        string directory = Path.GetDirectoryName(path)!;
        if (files.FreeSpace(directory) is < DiskSpaceReserve.LowMark and long left)
        {
            throw new IOException($"{PathOf(draft.Place)}: only {left} bytes are free on the disk");
        }

        draft.Writer ??= Create(draft);
        if (draft.Writer.Step())
        {
            return true;
        }

        draft.Length = draft.Writer.Length;
        draft.Writer.Dispose();
        draft.Writer = null;
        files.SyncDirectory(directory);
        draft.IsWhole = true;
        return false;
    }

    private StoredIndexWriter Create(Draft draft)
    {
        string target = PathOf(draft.Place);
        Delete(target);
        IFile file = files.Open(target, OpenMode.Create);
        try
        {
            file.SetLength(0);
            return new StoredIndexWriter(file, draft.Id, draft.Revision, draft.Index, draft.LeaseOf);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private void GiveUp(Draft draft)
    {
        draft.Writer?.Dispose();
        Volatile.Write(ref _draft, null);
        Delete(PathOf(draft.Place));
    }

    /// <summary>Deletes an obsolete file. A failure is harmless: a start loads only the file that the database names.</summary>
    private void Delete(string target)
    {
        try
        {
            if (files.FileExists(target))
            {
                files.Delete(target);
            }
        }
        catch (IOException)
        {
        }
    }

    /// <summary>A file that is being written.</summary>
    /// <param name="rows">
    /// The size in bytes of the rows that were added between the previous file and the beginning of this one.
    /// </param>
    private sealed class Draft(
        UInt128 id, long revision, KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf, int place, long rows)
    {
        private volatile bool _isWhole;
        private volatile bool _isGivenUp;

        public UInt128 Id => id;

        public long Revision => revision;

        public KeyIndex Index => index;

        public Func<ReadOnlySpan<byte>, long> LeaseOf => leaseOf;

        public int Place => place;

        public long Rows => rows;

        public StoredIndexWriter? Writer { get; set; }

        public long Length { get; set; }

        /// <summary>Whether the file is complete and synced.</summary>
        public bool IsWhole
        {
            get => _isWhole;
            set => _isWhole = value;
        }

        /// <summary>
        /// Whether the file was abandoned, because the database was replaced or a compaction removed a row that is newer than the
        /// file. The next <c>Step</c> deletes it.
        /// </summary>
        public bool IsGivenUp
        {
            get => _isGivenUp;
            set => _isGivenUp = value;
        }
    }
}
