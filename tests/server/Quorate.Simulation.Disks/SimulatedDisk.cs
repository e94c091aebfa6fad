namespace Quorate.Simulation.Disks;

/// <summary>
/// What remains of a machine between its incarnations. Contents are durable after a sync of the file, names after a sync of the
/// directory; what a crash does to the rest is decided by its seed. The end of a process makes nothing durable, and a sync that
/// failed is not made up for by a later one, as on Linux. One user at a time.
/// </summary>
public sealed class SimulatedDisk(int seed)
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
    /// Called before each operation that changes something: the place to <see cref="Copy"/> what a crash there would find.
    /// </summary>
    public Action<string>? Operating { get; set; }

    /// <summary>Bytes that files may have together; a write beyond is a <see cref="SimulatedFaultException"/>.</summary>
    public long Capacity { get; set; } = long.MaxValue;

    /// <summary>The disk says that it synced, and did not: for seeing that this is noticed.</summary>
    public bool LiesAboutSync { get; set; }

    /// <summary>Number of operations that changed something, over all incarnations.</summary>
    public long Operations { get; private set; }

    public long Syncs { get; private set; }

    /// <summary>Sectors that crashes took back.</summary>
    public long LostSectors { get; private set; }

    internal int Incarnation { get; private set; }

    /// <summary>Calls of the file system so far, over all incarnations, those included that change nothing.</summary>
    public long Calls { get; private set; }

    /// <summary>The call that failed as <see cref="FailCall"/> asked for; null if none did.</summary>
    public string? FailedCall { get; private set; }

    /// <summary>A file system for the incarnation that begins.</summary>
    public SimulatedFileSystem Mount() => new(this, Incarnation);

    /// <summary>
    /// A disk of its own in the same state, with what is not synced on it: for trying several crashes at one moment. To be given
    /// back with <see cref="Discard"/>.
    /// </summary>
    public SimulatedDisk Copy(int copySeed)
    {
        var origin = new DiskCopy();
        var copy = new SimulatedDisk(copySeed) { Root = origin.Of(Root), _origin = origin, Capacity = Capacity };
        copy._unsyncedNames.AddRange(_unsyncedNames.Select(change =>
            new NameChange(origin.Of(change.Directory), _ => change.Undo(origin))));
        return copy;
    }

    /// <summary>Gives a copy's memory back; nobody may use it, or a mapping of it, any more.</summary>
    public void Discard() => _origin?.Free();

    /// <summary>Lets the machine crash at an operation that many ahead.</summary>
    public void CrashAfter(long operations) => _operationsLeft = operations;

    /// <summary>Lets one operation fail, that many ahead; of a sync that fails nobody knows what it wrote.</summary>
    public void FailAfter(long operations) => _operationsToFault = operations;

    /// <summary>The disk refuses what is not synced yet, as in a sync that fails: it may have taken some of it.</summary>
    public void RefuseUnsynced()
    {
        foreach (SimulatedContent content in Root.AllContents())
        {
            content.FailSync(_random);
        }
    }

    /// <summary>
    /// Lets one call fail, by its number in <see cref="Calls"/>. If it is one that cannot fail so, nothing happens.
    /// </summary>
    public void FailCall(long number, CallFailure failure) => (_failingCall, _failure) = (number, failure);

    /// <summary>Ends the incarnation: its files are closed, its locks are free, and what was not synced may be lost.</summary>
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

    /// <summary>Flips one bit of a file, as a disk may; false if the file has no bytes.</summary>
    public bool FlipBit(string path, long offset, int bit) =>
        Root.Find(path) is { } content && content.FlipBit(offset, bit);

    /// <summary>
    /// The disk cannot read a place of a file any more, until it is written again; false if the file is shorter.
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

    /// <summary>An earlier write went to the wrong place: one sector of a file has what another one should have.</summary>
    public void Misdirect(string path, long from, long to) => Root.Find(path)?.Misdirect(from, to);

    /// <summary>Bytes of a file up to the last one that was ever written; 0 for an unknown file.</summary>
    public long WrittenOf(string path) => Root.Find(path)?.Written ?? 0;

    /// <summary>The same without the zeros at the end, such as those that a log writes ahead of its records.</summary>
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

    /// <summary>Counts a call, and lets it fail if it is its turn. True for a write that is to be cut short.</summary>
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

    /// <summary>Bytes that files may still have.</summary>
    public long Free => Capacity == long.MaxValue ? long.MaxValue : Capacity - Used;

    /// <summary>Bytes that all files have together.</summary>
    public long Used => Root.AllContents().Sum(content => content.Length);

    internal void Reserve(long bytes, string path)
    {
        if (Capacity != long.MaxValue && bytes > 0 && bytes > Free)
        {
            throw new SimulatedFaultException($"write {path}: no space left on device");
        }
    }

    internal void Synced() => Syncs++;

    internal void FailSync(SimulatedContent content) => content.FailSync(_random);

    internal void Changed(SimulatedDirectory directory, Action<DiskCopy> undo) =>
        _unsyncedNames.Add(new NameChange(directory, undo));

    internal void SyncNames(SimulatedDirectory directory) => _unsyncedNames.RemoveAll(change => change.Directory == directory);

    private void LoseNames(CrashLoss loss)
    {
        // A journal keeps its order: what is lost is the end of it.
        int kept = loss == CrashLoss.All ? 0 : _random.Next(_unsyncedNames.Count + 1);
        for (int i = _unsyncedNames.Count - 1; i >= kept; i--)
        {
            _unsyncedNames[i].Undo(DiskCopy.None);
        }
    }

    private sealed record NameChange(SimulatedDirectory Directory, Action<DiskCopy> Undo);
}
