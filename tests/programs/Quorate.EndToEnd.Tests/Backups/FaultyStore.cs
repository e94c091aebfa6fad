using Quorate.Backup.Stores;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Backup storage whose writes can be made to hang or fail. After one write has failed, all later writes fail too. This leaves
/// the same files as killing the backup process would.
/// </summary>
internal sealed class FaultyStore(IBackupStore inner) : IBackupStore
{
    private readonly ManualResetEventSlim _runs = new(initialState: true);
    private int _stepsLeft = int.MaxValue;

    public string Location => inner.Location;

    public bool IsStalled => !_runs.IsSet;

    public bool HasFailed => Volatile.Read(ref _stepsLeft) <= 0;

    public void Stall() => _runs.Reset();

    /// <param name="steps">
    /// The number of steps before writes start to fail. Each write counts as two steps: taking effect, and being acknowledged.
    /// </param>
    public void FailAfter(int steps)
    {
        Volatile.Write(ref _stepsLeft, steps);
        _runs.Set();
    }

    public void Heal() => FailAfter(int.MaxValue);

    public IReadOnlyList<StoredFile> List(string prefix) => inner.List(prefix);

    public IReadOnlyList<string> ListTop() => inner.ListTop();

    public Stream Open(string name) => inner.Open(name);

    public IDisposable Claim() => inner.Claim();

    public AtomicFileWriter Create(string name) => new FaultyFile(this, inner.Create(name));

    public void Delete(string name) => Change(() => inner.Delete(name));

    public void Dispose()
    {
        inner.Dispose();
        _runs.Dispose();
    }

    private void Change(Action change)
    {
        _runs.Wait();
        Step();
        change();
        Step();
    }

    private void Step()
    {
        if (Interlocked.Decrement(ref _stepsLeft) < 0)
        {
            throw new IOException("the test has made the store fail");
        }
    }

    private sealed class FaultyFile(FaultyStore store, AtomicFileWriter inner) : AtomicFileWriter
    {
        public override void Write(ReadOnlySpan<byte> buffer) => inner.Write(buffer);

        public override void Complete() => store.Change(inner.Complete);

        protected override void Dispose(bool disposing)
        {
            inner.Dispose();
            base.Dispose(disposing);
        }
    }
}
