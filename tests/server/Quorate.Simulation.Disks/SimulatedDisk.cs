namespace Quorate.Simulation.Disks;

/// <summary>
/// A simulated disk that survives crashes of its machine. Syncing a file makes its contents durable, and syncing a directory
/// makes its file names durable. The random seed decides which unsynced changes a crash loses. As on Linux, a process crash syncs
/// nothing. Also as on Linux, data that one sync failed to write is not written by later syncs. Not thread-safe.
/// </summary>
internal sealed class SimulatedDisk(int seed)
{
    private readonly Random _random = new(seed);
    private readonly List<NameChange> _unsyncedNames = [];
    private long _operationsLeft = long.MaxValue;
    private long _operationsToFault = long.MaxValue;

    private DiskCopy? _origin;
    private long _failingCall = long.MaxValue;
    private CallFailure _failure;

    internal SimulatedDirectory Root { get; private init; } = new();

    /// <summary>
    /// Called before each operation that changes the disk. A handler can <see cref="Copy"/> the disk and crash the copy.
    /// </summary>
    public Action<string>? Operating { get; set; }

    /// <summary>
    /// The maximum total size of all files in bytes. A write beyond it throws a <see cref="SimulatedFaultException"/>.
    /// </summary>
    public long Capacity { get; set; } = long.MaxValue;

    /// <summary>If set, the file system reports this many free bytes, whatever it really has.</summary>
    public long? ReportedFree { get; set; }

    /// <summary>Makes syncs report success without persisting anything, to prove that the crash tests can fail.</summary>
    public bool LiesAboutSync { get; set; }

    /// <summary>
    /// Whether the disk behaves like Windows: a memory mapping cannot extend beyond the end of its file, and a memory-mapped file
    /// cannot be truncated, replaced or deleted.
    /// </summary>
    public bool IsLikeWindows { get; set; }

    /// <summary>The number of operations that have changed the disk. A crash does not reset the count.</summary>
    public long Operations { get; private set; }

    public long Syncs { get; private set; }

    /// <summary>The number of unsynced sectors that crashes have discarded.</summary>
    public long LostSectors { get; private set; }

    internal int Incarnation { get; private set; }

    /// <summary>The number of file system calls, including those that change nothing. A crash does not reset the count.</summary>
    public long Calls { get; private set; }

    /// <summary>The file system call that failed because of <see cref="FailCall"/>; null if none did.</summary>
    public string? FailedCall { get; private set; }

    /// <summary>Returns a file system that is valid until the next crash.</summary>
    public SimulatedFileSystem Mount() => new(this, Incarnation);

    /// <summary>
    /// Returns an independent copy of the disk, including its unsynced data, so that several crashes can be tried at the same
    /// point. Free it with <see cref="Discard"/>.
    /// </summary>
    public SimulatedDisk Copy(int copySeed)
    {
        var origin = new DiskCopy();
        var copy = new SimulatedDisk(copySeed)
        {
            Root = origin.Of(Root),
            _origin = origin,
            Capacity = Capacity,
            IsLikeWindows = IsLikeWindows,
        };
        copy._unsyncedNames.AddRange(_unsyncedNames.Select(change =>
            new NameChange(origin.Of(change.Directory), _ => change.Undo(origin))));
        return copy;
    }

    /// <summary>Frees the memory of a copied disk. The disk and its memory-mapped files are unusable afterwards.</summary>
    public void Discard() => _origin?.Free();

    /// <summary>Lets the given number of disk operations succeed, and crashes the machine at the next one.</summary>
    public void CrashAfter(long operations) => _operationsLeft = operations;

    /// <summary>
    /// Lets the given number of disk operations succeed and fails the next one. A failed sync persists a random part of its data.
    /// </summary>
    public void FailAfter(long operations) => _operationsToFault = operations;

    /// <summary>Simulates a failed sync of every file: only a random part of the unsynced data becomes durable.</summary>
    public void RefuseUnsynced()
    {
        foreach (SimulatedContent content in Root.AllContents())
        {
            content.FailSync(_random);
        }
    }

    /// <summary>
    /// Makes a file system call fail when the counter <see cref="Calls"/> reaches the given number. Nothing happens if that call
    /// cannot fail in the given way.
    /// </summary>
    public void FailCall(long number, CallFailure failure) => (_failingCall, _failure) = (number, failure);

    /// <summary>Simulates a crash: closes all open files, releases all locks, and may discard unsynced writes.</summary>
    public void Crash(CrashLoss loss)
    {
        Incarnation++;
        _operationsLeft = _operationsToFault = long.MaxValue;
        if (loss == CrashLoss.None)
        {
            foreach (SimulatedContent content in Root.AllContents())
            {
                content.EndProcess(_random);
            }

            return;
        }

        LoseNames(loss);
        _unsyncedNames.Clear();
        foreach (SimulatedContent content in Root.AllContents())
        {
            LostSectors += content.Crash(loss, _random);
        }
    }

    /// <summary>Flips one bit of a file. Returns false if the file does not exist or is shorter than the offset.</summary>
    public bool FlipBit(string path, long offset, int bit) =>
        Root.Find(path) is { } content && content.FlipBit(offset, bit);

    /// <summary>
    /// Makes the page at an offset unreadable until it is written again. Returns false if the file is missing or too short.
    /// </summary>
    public bool MakeUnreadable(string path, long offset)
    {
        if (Root.Find(path) is not { } content || offset >= content.Length)
        {
            return false;
        }

        content.MakeUnreadable(offset);
        return true;
    }

    /// <summary>Simulates a misdirected write by copying one sector of a file over another.</summary>
    public void Misdirect(string path, long from, long to) => Root.Find(path)?.Misdirect(from, to);

    /// <summary>Returns the offset after the last byte that was ever written to a file; 0 if the file does not exist.</summary>
    public long WrittenOf(string path) => Root.Find(path)?.Written ?? 0;

    /// <summary>
    /// Like <see cref="WrittenOf"/>, but ignores trailing zeros, such as the space that a WAL fills with zeros in advance.
    /// </summary>
    public long EndOfDataOf(string path) => Root.Find(path)?.EndOfData() ?? 0;

    public IReadOnlyList<string> AllFiles() => [.. Root.AllPaths("")];

    internal void Begin(int incarnation, string operation)
    {
        Check(incarnation, operation);
        Operating?.Invoke(operation);
        Operations++;
        if (--_operationsLeft < 0)
        {
            Incarnation++;
            throw new SimulatedCrashException(operation);
        }

        if (--_operationsToFault < 0)
        {
            _operationsToFault = long.MaxValue;
            throw new SimulatedFaultException($"{operation}: input/output error");
        }
    }

    /// <summary>
    /// Counts a file system call, and makes it fail if <see cref="FailCall"/> has scheduled a failure for it. Returns true if the
    /// caller must simulate a partial write.
    /// </summary>
    internal bool Call(string operation, params ReadOnlySpan<CallFailure> possible)
    {
        if (++Calls != _failingCall || (_failure is not (CallFailure.InputOutput or CallFailure.Hang)
            && !possible.Contains(_failure)))
        {
            return false;
        }

        FailedCall = operation;
        return _failure switch
        {
            CallFailure.ShortWrite => true,
            CallFailure.Hang => throw new SimulatedHangException(operation),
            CallFailure.NoSpace => throw new SimulatedFaultException($"{operation}: no space left on device"),
            CallFailure.TooManyFiles => throw new SimulatedFaultException($"{operation}: too many open files"),
            _ => throw new SimulatedFaultException($"{operation}: input/output error"),
        };
    }

    internal void Check(int incarnation, string operation)
    {
        if (incarnation != Incarnation)
        {
            throw new SimulatedCrashException(operation);
        }
    }

    /// <summary>The free space in bytes.</summary>
    public long Free => Capacity == long.MaxValue ? long.MaxValue : Capacity - Used;

    /// <summary>The total size of all files in bytes.</summary>
    public long Used => Root.AllContents().Sum(content => content.Length);

    internal void Reserve(long bytes, string path)
    {
        if (Capacity != long.MaxValue && bytes > 0 && bytes > Free)
        {
            throw new SimulatedFaultException($"write {path}: no space left on device")
            {
                HResult = OperatingSystem.IsWindows() ? unchecked((int)0x80070070) : 28,
            };
        }
    }

    internal void RefuseIfMapped(SimulatedContent? content, string path)
    {
        if (IsLikeWindows && content is { Mappings: > 0 })
        {
            throw new IOException($"{path}: the file is mapped");
        }
    }

    internal void Synced() => Syncs++;

    internal void FailSync(SimulatedContent content) => content.FailSync(_random);

    internal void Changed(SimulatedDirectory directory, Action<DiskCopy> undo) =>
        _unsyncedNames.Add(new NameChange(directory, undo));

    internal void SyncNames(SimulatedDirectory directory) => _unsyncedNames.RemoveAll(change => change.Directory == directory);

    private void LoseNames(CrashLoss loss)
    {
        // A journaling file system commits directory changes in order, so a crash loses only the most recent ones.
        int kept = loss == CrashLoss.All ? 0 : _random.Next(_unsyncedNames.Count + 1);
        for (int i = _unsyncedNames.Count - 1; i >= kept; i--)
        {
            _unsyncedNames[i].Undo(DiskCopy.None);
        }
    }

    private sealed record NameChange(SimulatedDirectory Directory, Action<DiskCopy> Undo);
}
