using Grpc.Core;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// A member's database. It collects changes in a batch and commits the whole batch at once, together with the index of the last
/// log entry that the batch contains (spec 05 §5.1, §12.1). So after a crash, the member knows which entries to apply again.
/// </summary>
/// <remarks>
/// <para>
/// The log index is written in the same transaction as the changes, and a batch is closed only between two log entries. The file
/// therefore always has the effects of exactly the entries up to its index. If the two were committed separately, a restart would
/// skip an entry or apply one twice, and this member's revisions would differ from the others'.
/// </para>
/// <para>
/// The applier thread makes changes, and the committer thread commits them. Readers run on any thread and never block. They all
/// use the current <see cref="BackendView"/>. It is replaced under <c>_viewLock</c> and read without a lock: a reader that finds
/// its view already replaced and closed tries again with the new one.
/// </para>
/// </remarks>
internal sealed partial class Backend : IDisposable
{
    private readonly IFileSystem _files;
    private readonly BoltOptions _options;
    private readonly StoredIndexFiles? _indexFiles;
    private readonly Lock _commitLock = new();
    private readonly Lock _viewLock = new();
    private BoltDatabase _database;
    private BackendView _view;
    private volatile bool _isDisposed;
    private Batch _current = new();

    /// <summary>
    /// The batch that is being committed; null if there is none. <c>Freeze</c> sets it, and the end of the commit clears it.
    /// </summary>
    private Batch? _frozen;
    private ulong _consistentIndex;
    private ulong _term;
    private BoltShrinker _shrinker;
    private long _lengthChecked;

    private Backend(IFileSystem files, BoltDatabase database, BoltOptions options, StoredIndexFiles? indexFiles)
    {
        _files = files;
        _database = database;
        _shrinker = new BoltShrinker(database);
        _options = options;
        _indexFiles = indexFiles;

        // A complete database stays as it is. The member may refuse it, or lack space for a commit until its log is open.
        bool isComplete = HasAllBuckets(database);
        WasLastWrittenByQuorate = database.HasSealedRoot;
        if (!isComplete)
        {
            using BoltWriteTransaction transaction = database.BeginWrite();
            foreach (byte[] name in Buckets.All)
            {
                transaction.Bucket(name);
            }

            transaction.StoredIndexId = indexFiles?.Id ?? 0;
            transaction.Commit();
        }

        _view = BackendView.Open(database.BeginRead(), null, _current);
        _consistentIndex = MetaKeys.Decode(ReadMeta(MetaKeys.ConsistentIndex));
        _term = MetaKeys.Decode(ReadMeta(MetaKeys.Term));
    }

    public string Path => _database.Path;

    /// <summary>The size of the database in bytes, with its free pages.</summary>
    public long Size => _database.Size;

    /// <summary>
    /// The bytes that count towards the quota. These are the pages that hold data. Other pages count as free, even if the search
    /// for free pages has not found them yet or a reader still uses them. At least half of the file counts, though, so that such
    /// pages cannot fill the disk.
    /// </summary>
    public long QuotaSize => Math.Max(_database.DataSize, Size / 2);

    public long SizeInUse => _database.SizeInUse;

    /// <inheritdoc cref="BoltDatabase.DataSize"/>
    internal long DataSize => _database.DataSize;

    public int OpenReads => _database.OpenReads;

    /// <summary>Whether Quorate, and not etcd, had made the last commit when the database was opened.</summary>
    public bool WasLastWrittenByQuorate { get; }

    /// <summary>The index of the last log entry whose changes are all in this store, committed or not.</summary>
    public ulong ConsistentIndex => Volatile.Read(ref _consistentIndex);

    public ulong ConsistentTerm => Volatile.Read(ref _term);

    /// <summary>
    /// The number of changes in the current batch, which is not yet being committed. A newly written stored index counts as one,
    /// because it becomes valid only when a commit records its id.
    /// </summary>
    public int PendingOperations => _current.Operations + (_indexFiles is { IsReady: true } ? 1 : 0);

    /// <summary>
    /// The size in bytes of the new rows in the current batch. A row of a large deletion counts only with its key.
    /// </summary>
    public long PendingBytes => _current.RowBytes;

    /// <summary>The same for the current batch and the one that is being committed. Any thread may read it.</summary>
    public long UncommittedBytes => PendingBytes + (Frozen?.RowBytes ?? 0);

    /// <summary>The same for all batches since the database was opened or replaced. Any thread may read it.</summary>
    public long WrittenBytes => Volatile.Read(ref _current) is var batch ? batch.EarlierRowBytes + batch.RowBytes : 0;

    /// <summary>The current batch, which collects new changes. Only the applier may use it.</summary>
    internal Batch Pending => _current;

    /// <summary>The batch that is being committed; null if there is none.</summary>
    internal Batch? Frozen => Volatile.Read(ref _frozen);

    internal RetainedBatchCounter Retained { get; } = new();

    /// <summary>
    /// The sum of <see cref="Batch.DeletedKeyBytes"/> over all batches that are still in use. Only the applier may read it. A
    /// batch counts as retained before it stops being the frozen one, so reading in this order misses none.
    /// </summary>
    internal long DeletedKeyBytes => _current.DeletedKeyBytes + (Frozen?.DeletedKeyBytes ?? 0) + Retained.DeletedKeyBytes;

    /// <summary>The durations of the last commit's phases. Only handlers of <see cref="Committed"/> may read it.</summary>
    public BoltCommitTimes LastCommit { get; private set; }

    /// <summary>Raised on the committing thread after each commit, with its duration.</summary>
    public event Action<TimeSpan>? Committed;

    /// <summary>
    /// Raised once, on the thread that first finds a damaged page. Nothing that depends on the page may be served.
    /// </summary>
    public event Action<Exception>? Damaged;

    /// <summary>Opens a database. Creates an empty one if the file does not exist.</summary>
    /// <param name="storedIndex">
    /// The path of the stored index (<see cref="StoredIndexFiles"/>), without the number at its end. With an index that belongs
    /// to the database, opening is quick, because it neither reads all rows nor checks all pages. If null, none is read or
    /// written.
    /// </param>
    public static Backend Open(IFileSystem files, string path, BoltOptions? options = null, string? storedIndex = null)
    {
        Backend? backend = null;
        int found = 0;
        options = (options ?? new BoltOptions()) with
        {
            FoundDamage = error =>
            {
                // Raise the event only once: other readers will find the same damage.
                if (backend is not null && Interlocked.Exchange(ref found, 1) == 0)
                {
                    backend.Damaged?.Invoke(error);
                }
            },
        };
        StoredIndexFiles? stored = storedIndex is null ? null : new StoredIndexFiles(files, storedIndex);
        BoltDatabase? database = null;
        try
        {
            // With a stored index, the start does not search for free pages. Until the later search has found them, commits make
            // the file grow. So ignore the stored index if the disk is nearly full.
            bool mayGrow = stored is not null && files is not DiskFullRetryFileSystem { Space.IsNearlyFull: true };
            database = BoltDatabase.Open(files, path, options with { HasStoredIndex = mayGrow ? stored!.TryOpen : null });
            stored?.DeleteOthers();
            return backend = new Backend(files, database, options, stored);
        }
        catch
        {
            stored?.Reset();
            database?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Records that the batch has all changes of the log up to this entry. The applier calls it after each entry.
    /// </summary>
    public void SetConsistentIndex(ulong index, ulong term)
    {
        Volatile.Write(ref _consistentIndex, index);
        Volatile.Write(ref _term, term);
    }

    /// <summary>Adds a key and its value to the current batch, so that the next commit stores them in a bucket.</summary>
    /// <exception cref="EtcdException">
    /// The key is empty or too long for the database. The request must fail here, as it does on every other member: if the commit
    /// failed instead, the member would stop, and stop again after every restart.
    /// </exception>
    public void Put(byte[] bucket, byte[] key, byte[] value)
    {
        if (key.Length is 0 or > BoltWriteBucket.MaxKeySize)
        {
            throw new EtcdException(StatusCode.InvalidArgument,
                $"etcdserver: the database cannot hold a key of {key.Length} bytes (1 to {BoltWriteBucket.MaxKeySize})");
        }

        _current.AddChange(bucket, key, value);
    }

    public void Delete(byte[] bucket, byte[] key)
    {
        if (_indexFiles is not null && bucket.AsSpan().SequenceEqual(Buckets.Key))
        {
            _indexFiles.RemoveRow(RevisionKey.Decode(key).Main);
        }

        _current.AddChange(bucket, key, null);
    }

    /// <summary>Adds a version of a key, or its deletion, to the bucket "key".</summary>
    public void PutRow(long main, long sub, bool isTombstone, byte[] value)
    {
        _indexFiles?.AddRow(value.Length);
        _current.AddRow(main, sub, isTombstone, value);
    }

    /// <summary>Adds the deletions of some keys to the bucket "key".</summary>
    internal void PutRows(TombstoneList keys, int firstSub)
    {
        _indexFiles?.AddRow(keys.KeyBytes, keys.Count);
        _current.AddRows(keys, firstSub);
    }

    /// <summary>Returns all pairs of a bucket in key order, with uncommitted changes. Only the applier may call it.</summary>
    public IReadOnlyList<(byte[] Key, byte[] Value)> ReadAll(byte[] bucket) =>
        [.. Read(bucket).OrderBy(pair => pair.Key, ByteOrder.Instance)];

    /// <summary>Like <see cref="ReadAll"/>, but one pair at a time, and with the uncommitted ones last.</summary>
    internal IEnumerable<(byte[] Key, byte[] Value)> Read(byte[] bucket)
    {
        BackendView view = AcquireView();
        try
        {
            foreach ((byte[], byte[]) pair in view.Read(bucket))
            {
                yield return pair;
            }
        }
        finally
        {
            view.Release();
        }
    }

    /// <summary>Returns a committed value of the bucket "meta"; an empty array if there is none.</summary>
    public byte[] ReadMeta(byte[] key)
    {
        BackendView view = AcquireView();
        try
        {
            return view.Committed.Bucket(Buckets.Meta) is { } meta && meta.TryGet(key, out ReadOnlySpan<byte> value)
                ? value.ToArray()
                : [];
        }
        finally
        {
            view.Release();
        }
    }

    /// <summary>
    /// Closes the current batch for <see cref="CommitFrozen"/> and starts a new one. The applier calls it between two log
    /// entries. Returns false if there is nothing to commit, or if the previous batch is still being committed.
    /// </summary>
    public bool Freeze()
    {
        if (PendingOperations == 0 || Volatile.Read(ref _frozen) is not null)
        {
            return false;
        }

        Batch batch = _current;
        _indexFiles?.Adopt();
        batch.StoredIndexId = _indexFiles?.Id ?? 0;
        if (_consistentIndex > 0)
        {
            Put(Buckets.Meta, MetaKeys.ConsistentIndex, MetaKeys.Encode(_consistentIndex));
            if (_term > 0)
            {
                Put(Buckets.Meta, MetaKeys.Term, MetaKeys.Encode(_term));
            }
        }

        batch.IsFrozen = true;
        lock (_viewLock)
        {
            // Set the current and the frozen batch under one lock. The committer may reopen the file at any time, and then builds
            // a view from these two fields. The committed state has not changed, but each view needs a read transaction of its
            // own.
            _current = new Batch { EarlierRowBytes = WrittenBytes };
            Publish(BackendView.Open(_database.BeginRead(), batch, _current));
            Volatile.Write(ref _frozen, batch);
        }

        return true;
    }

    /// <summary>
    /// Commits the batch that <c>Freeze</c> has closed, if there is one. Usually the committer calls it, but the applier may too.
    /// </summary>
    public void CommitFrozen()
    {
        lock (_commitLock)
        {
            if (Volatile.Read(ref _frozen) is not { } batch)
            {
                return;
            }

            long start = System.Diagnostics.Stopwatch.GetTimestamp();
            using (BoltWriteTransaction transaction = _database.BeginWrite())
            {
                batch.WriteTo(transaction);
                transaction.StoredIndexId = batch.StoredIndexId;
                transaction.Commit();
                LastCommit = transaction.Times;
            }

            _indexFiles?.HandleCommit(batch.StoredIndexId);
            batch.Retire(Retained);

            lock (_viewLock)
            {
                Publish(BackendView.Open(_database.BeginRead(), null, _view.Current));
            }

            Volatile.Write(ref _frozen, null);
            Committed?.Invoke(System.Diagnostics.Stopwatch.GetElapsedTime(start));
        }
    }

    /// <summary>Commits all changes made so far and waits for that. The applier calls it between two log entries.</summary>
    public void Commit()
    {
        CommitFrozen();
        if (_current.Operations == 0 && _consistentIndex > 0
            && MetaKeys.Decode(ReadMeta(MetaKeys.ConsistentIndex)) != _consistentIndex)
        {
            Put(Buckets.Meta, MetaKeys.ConsistentIndex, MetaKeys.Encode(_consistentIndex));
        }

        if (Freeze())
        {
            CommitFrozen();
        }
    }

    /// <summary>Begins a read transaction for copying the committed state into a snapshot, while writes continue.</summary>
    public BoltReadTransaction BeginCopy()
    {
        lock (_commitLock)
        {
            return _database.BeginCopy();
        }
    }

    /// <summary>
    /// Replaces the database with another file, which came from a snapshot. Changes that are not committed are discarded. Current
    /// readers keep the old database until they end.
    /// </summary>
    public void Replace(string path)
    {
        lock (_commitLock)
        {
            _database.ReplaceFile(path);
            _indexFiles?.Reset();
            _frozen = null;
            _current = new Batch();
            Reopen();
            _consistentIndex = MetaKeys.Decode(ReadMeta(MetaKeys.ConsistentIndex));
            _term = MetaKeys.Decode(ReadMeta(MetaKeys.Term));
        }
    }

    public void Dispose()
    {
        lock (_viewLock)
        {
            _isDisposed = true;
            _view.Release();
        }

        DetachStoredIndex()?.Dispose();
        _database.DisposeWhenUnused();
    }

    /// <exception cref="EtcdException">The member has stopped.</exception>
    internal BackendView AcquireView()
    {
        while (true)
        {
            BackendView view = Volatile.Read(ref _view);
            if (view.TryAcquire())
            {
                if (Environment.TickCount64 is var now && now != Volatile.Read(ref _lengthChecked))
                {
                    CheckLength(view, now);
                }

                return view;
            }

            // The view was replaced a moment ago, so try again. After Dispose there will be no new one.
            if (_isDisposed)
            {
                throw EtcdErrors.ServerStopped;
            }
        }
    }

    /// <summary>
    /// Checks that the file was not truncated, because reading missing pages through the memory mapping would end the process
    /// (<see cref="BoltDatabase.CheckLength"/>). One check each time that <c>Environment.TickCount64</c> has advanced detects
    /// nearly every case, and costs readers next to nothing.
    /// </summary>
    private void CheckLength(BackendView view, long now)
    {
        try
        {
            _database.CheckLength();
            Volatile.Write(ref _lengthChecked, now);
        }
        catch
        {
            view.Release();
            throw;
        }
    }

    private void Reopen()
    {
        BoltDatabase old = _database, opened = BoltDatabase.Open(_files, old.Path, _options);
        _shrinker = new BoltShrinker(opened);
        lock (_viewLock)
        {
            _database = opened;
            Publish(BackendView.Open(_database.BeginRead(), Volatile.Read(ref _frozen), _current));
        }

        old.DisposeWhenUnused();
    }

    private void Publish(BackendView view)
    {
        BackendView old = _view;
        Volatile.Write(ref _view, view);
        old.Release();
    }

    private static bool HasAllBuckets(BoltDatabase database)
    {
        using BoltReadTransaction state = database.BeginRead();
        return Buckets.All.All(name => state.Bucket(name) is not null);
    }
}
