using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Context;
using Quorate.Storage.Schema;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Applying;

/// <summary>
/// Decides when the applier closes its batch of changes and gives it to the committer: when it is large or old, or when somebody
/// needs the committed state. It belongs to the applier's thread.
/// </summary>
/// <remarks>
/// A snapshot lets the log before it be deleted, so it must never name an index that the database on disk has not reached.
/// <see cref="TryCapture"/> therefore describes the state and freezes the batch in one step, with no entry applied in between.
/// The committer runs the waiting actions after that batch is durable, and before it commits another one.
/// </remarks>
/// <param name="describe">Returns the state at the last applied entry.</param>
internal sealed class CommitBatchPolicy(MemberContext local, Backend backend, AlarmStore alarms, DatabaseWorker committer,
    Func<CapturedState> describe)
{
    /// <summary>A batch is full, and is committed without further delay, once its changed rows take this many bytes.</summary>
    private const int BatchBytes = 4 << 20;

    /// <summary>
    /// Callers that write much are held back this many batches before the applier would have to wait for the disk. The remaining
    /// room is for callers that write little, and for the entries of other members.
    /// </summary>
    private const int SpareBatches = 2;

    /// <summary>
    /// A batch below this many bytes is small, and may be committed later than usual (see <see cref="MayWaitLonger"/>). The fixed
    /// cost of a commit, two syncs and the copied branch pages, would exceed the cost of its rows.
    /// </summary>
    private const int SmallBatchBytes = 512 << 10;

    /// <summary>How long after the previous batch a small one is committed at the latest, if writes keep arriving.</summary>
    private static readonly TimeSpan s_smallBatchInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A small batch is committed when no write has arrived for this long, so that a script which writes and then inspects the
    /// database file finds all its writes there.
    /// </summary>
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(150);

    private readonly long _quota = Quota.Of(local.Options.QuotaBackendBytes);
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberState _state = local.State;
    private readonly List<Action<CapturedState>> _captures = [];
    private long _lastFreeze = local.Options.Time.GetTimestamp();

    /// <summary>The <see cref="CompactionBrake.Granted"/> that was published last.</summary>
    private double _granted;

    /// <summary>The number of changes in the current batch, and when it last grew.</summary>
    private (int Count, long Since) _changes;

    /// <summary>Whether the applier must call <see cref="FreezeIfDue"/> before it applies another entry.</summary>
    public bool MustFreeze => IsFull && (committer.IsIdle || IsOverfull);

    /// <summary>Whether the current batch is full, or somebody waits for its commit.</summary>
    public bool MustCommit => _captures.Count > 0 || IsFull;

    /// <summary>
    /// The time until the current batch must be committed because of its age; negative if that is overdue. It is null if the
    /// batch is empty or another commit is running.
    /// </summary>
    public TimeSpan? DueIn => backend.PendingOperations > 0 && committer.IsIdle ? TimeLeft() : null;

    /// <summary>
    /// Whether the current batch is small enough to be committed later than usual. It is never delayed if the operator has set a
    /// batch interval, or if it changes more than keys and leases. Nor is it delayed near the quota or on a nearly full disk,
    /// because the checks of both count only committed data.
    /// </summary>
    private bool MayWaitLonger => !_options.HasBatchInterval
        && backend.Pending is { MemorySize: < SmallBatchBytes, HasMetadata: false }
        && !local.Disk.IsLow && backend.QuotaSize < _quota - BatchBytes;

    /// <summary>
    /// How many batches' worth of uncommitted changes make the applier wait for the disk. The number is lower on a nearly full
    /// disk, because the reserved space must be able to hold them.
    /// </summary>
    private int ManyBatches => local.Disk.IsLow ? 4 : 10;

    private bool IsFull => HasBatches(1) || Exceeds(1.0 / 4);

    private bool IsOverfull => HasBatches(ManyBatches) || Exceeds(1.0 / 2);

    /// <summary>
    /// Queues an action that receives the applied state once the database is committed at that state. Only the applier's thread
    /// may call it; other threads use <see cref="Applier.Capture"/>. An action that waits already is not queued again, or
    /// snapshots that fall due faster than they are saved would pile up.
    /// </summary>
    public void Capture(Action<CapturedState> use)
    {
        if (!_captures.Contains(use))
        {
            _captures.Add(use);
        }
    }

    /// <summary>
    /// Gives the batch to an idle committer if it is due, or if actions wait for it. Every commit takes those actions along,
    /// because under steady writes the next batch is always due.
    /// </summary>
    public void FreezeIfDue()
    {
        if (backend.PendingOperations != _changes.Count)
        {
            _changes = (backend.PendingOperations, _time.GetTimestamp());
        }

        bool isDue = MustCommit || (backend.PendingOperations > 0 && TimeLeft() <= TimeSpan.Zero);
        if (isDue && !(_captures.Count > 0 ? TryCapture() : TryFreeze([])) && IsOverfull)
        {
            // The previous batch is still not committed, and the current one has grown large. Block until that commit is done, so
            // that the memory of uncommitted changes stays bounded.
            committer.WaitForCommit();
        }

        long before = _state.BatchRoom;
        if (PublishBatchRoom() > before)
        {
            local.Inbox.Wake();
        }
    }

    /// <summary>
    /// Publishes and returns how many bytes the member loop may still propose for callers that write much. It reaches 0 before
    /// the applier itself has to wait for the disk, which would delay all callers.
    /// </summary>
    public long PublishBatchRoom()
    {
        PublishBrake();
        return _state.BatchRoom = HasBatches(ManyBatches - SpareBatches) || Exceeds(2.0 / 5)
            ? 0
            : Math.Max(((ManyBatches - SpareBatches) * (long)BatchBytes) - backend.PendingBytes, 0);
    }

    /// <summary>
    /// Tells the member loop what a running compaction allows. During a space alarm there is no brake, because only deletions are
    /// accepted then.
    /// </summary>
    private void PublishBrake()
    {
        CompactionBrake? brake = committer.UpdateBrake();
        long before = _state.BrakeAllowance, allowance = brake is { } on && !alarms.HasNoSpace ? on.Allowance : long.MaxValue;
        double granted = brake?.Granted ?? 0;

        // A larger allowance holds nothing back, because the batches have less room.
        bool hasEased = before < ManyBatches * (long)BatchBytes && (allowance > before || granted > _granted);
        _state.BrakeGrants += hasEased ? (long)Math.Clamp(granted - _granted, 0, ManyBatches * (long)BatchBytes) : 0;
        (_state.BrakeAllowance, _granted) = (allowance, granted);
        if (hasEased)
        {
            local.Inbox.Wake();
        }
    }

    /// <summary>
    /// Begins a commit for the actions queued by <see cref="Capture"/>. Returns false if another commit is running.
    /// </summary>
    private bool TryCapture()
    {
        if (!committer.IsIdle)
        {
            // If a commit is running, the committer wakes the applier when it is done, and the applier calls this again.
            return false;
        }

        if (backend.PendingOperations == 0)
        {
            // Without changes there is no batch to commit: start one that contains only the index.
            backend.Put(Buckets.Meta, MetaKeys.ConsistentIndex, MetaKeys.Encode(backend.ConsistentIndex));
        }

        Action<CapturedState>[] uses = [.. _captures];
        CapturedState captured = describe();
        Require(!_options.ChecksAllInvariants || backend.ConsistentIndex >= captured.Index,
            $"a snapshot at index {captured.Index} would have a database at index {backend.ConsistentIndex}");
        if (!TryFreeze([.. uses.Select(use => (Action)(() => use(captured)))]))
        {
            return false;
        }

        _captures.Clear();
        return true;
    }

    private TimeSpan TimeLeft()
    {
        TimeSpan age = _time.GetElapsedTime(_lastFreeze);
        if (!MayWaitLonger)
        {
            return _options.BackendBatchInterval - age;
        }

        TimeSpan untilPause = s_pause - _time.GetElapsedTime(_changes.Since);
        return untilPause < s_smallBatchInterval - age ? untilPause : s_smallBatchInterval - age;
    }

    /// <summary>Whether the uncommitted changes would fill this many batches.</summary>
    private bool HasBatches(long count) =>
        backend.PendingOperations >= count * _options.BackendBatchLimit || backend.PendingBytes >= count * BatchBytes;

    /// <summary>
    /// Whether the current batch takes more than a share of the memory that is planned for batches. That memory also has to hold
    /// the previous batch while it is being committed. The result is always false for a batch whose commit takes at most
    /// <see cref="SmallBatchBytes"/>.
    /// </summary>
    private bool Exceeds(double share) => backend.Pending.CommitSize is > SmallBatchBytes and long size
        && size > share * _options.Heap.LimitOf(HeapConsumer.Batches);

    private bool TryFreeze(Action[] afterwards)
    {
        if (!committer.IsIdle || !backend.Freeze())
        {
            return false;
        }

        _lastFreeze = _time.GetTimestamp();
        _changes = (0, _lastFreeze);
        committer.Begin(afterwards);
        _options.Heap.FitClients();
        return true;
    }
}
