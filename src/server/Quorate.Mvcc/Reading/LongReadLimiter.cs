using Grpc.Core;
using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Limits the disk space and memory that long reads keep in use by holding an old state of the store. The same rule applies to
/// responses, watchers, hashes and snapshots. Four times a second, each <c>LongReadHold</c> moves to the newest state if it can.
/// The others may stay for any time, as long as the pages and the memory that only they keep are within the limits. Beyond the
/// limits, holds are ended: abandoned ones first, then those of clients before those of peers, and among these the stalled and
/// the oldest first. It is thread-safe.
/// </summary>
/// <remarks>
/// Writes can fill a small heap between two of these checks. So the applier also checks, as soon as readers keep too many
/// committed batches (<see cref="LimitBatches"/>), and stops copying the index while they keep too much of that
/// (<see cref="ShareOfIndex"/>).
/// </remarks>
internal sealed class LongReadLimiter(Func<StoreStateView> beginRead)
{
    /// <summary>
    /// A hold that has made no progress for this long counts as abandoned. If it keeps an old state, it is ended as soon as all
    /// old states together exceed 1/32 of <see cref="PageLimit"/> or <see cref="MemoryLimit"/>.
    /// </summary>
    public static readonly TimeSpan AbandonedAfter = TimeSpan.FromSeconds(30);

    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// A hold that has made no progress for this long counts as stalled. If it keeps an old state, it is ended as soon as all old
    /// states together exceed half of <see cref="PageLimit"/> or <see cref="MemoryLimit"/>.
    /// </summary>
    private static readonly TimeSpan s_stalledAfter = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly HashSet<LongReadHold> _holds = [];

    /// <summary>Held during a check, so that none moves a hold back to an older state than another has given it.</summary>
    private readonly Lock _checkLock = new();

    /// <summary>The bytes of retained batches after the applier's last check. Only the applier uses it.</summary>
    private long _checkedBatchBytes;

    private bool _isChecking;
    private bool _endsReadsOfIndex;

    /// <summary>Raised when a hold was ended because it kept too much memory or disk space, with the reason.</summary>
    public event Action<LongReadHold, string>? Ended;

    public TimeProvider Time { get; set; } = TimeProvider.System;

    public Supervisor Supervisor { get; set; } = Supervisor.Default;

    /// <summary>Returns how many bytes of the database old states may keep.</summary>
    public Func<long> PageLimit { get; set; } = () => long.MaxValue;

    /// <summary>Returns how many bytes of memory old states may keep.</summary>
    public Func<long> MemoryLimit { get; set; } = () => long.MaxValue;

    /// <summary>The highest <see cref="LongReadHold.Age"/> at the last check.</summary>
    public TimeSpan Oldest { get; private set; }

    /// <summary>The bytes of memory that old states kept after the last check.</summary>
    public long MemorySize { get; private set; }

    /// <summary>
    /// The state from just before a compaction, for the previous values of events; null if none was ever kept. It stays here
    /// after its hold has ended, and not every compaction replaces it. Only the applier sets it.
    /// </summary>
    public StateBeforeCompaction? BeforeCompaction { get; private set; }

    /// <summary>Replaces <see cref="BeforeCompaction"/> with the newest state.</summary>
    public void KeepBeforeCompaction(Func<bool> isDispatched)
    {
        BeforeCompaction?.Dispose();
        BeforeCompaction = new StateBeforeCompaction(beginRead(), isDispatched) { Holder = "previous values of events" };
        BeforeCompaction.Register(this);
    }

    /// <summary>Wraps a read transaction in a hold that is subject to the limits. The hold disposes the transaction.</summary>
    public ReadTransactionHold Hold(BoltReadTransaction transaction, string holder, bool isForPeer = false)
    {
        var hold = new ReadTransactionHold(transaction) { Holder = holder, IsForPeer = isForPeer };
        hold.Register(this);
        return hold;
    }

    public void Add(LongReadHold hold)
    {
        bool wasChecking, isLate;
        lock (_gate)
        {
            _holds.Add(hold);
            (wasChecking, _isChecking, isLate) = (_isChecking, true, _endsReadsOfIndex);
        }

        if (!wasChecking)
        {
            ScheduleCheck();
        }

        if (isLate)
        {
            EndReadOfIndex(hold);
        }
    }

    public void Remove(LongReadHold hold)
    {
        lock (_gate)
        {
            _holds.Remove(hold);
        }
    }

    /// <summary>
    /// Returns the memory that old views of the index keep, as a share of the memory limit. If it exceeds 1, the next check
    /// renews or ends holds.
    /// </summary>
    public double ShareOfIndex(KeyIndexView newest) => Holds() is not [_, ..] holds ? 0
        : (double)IndexGarbageTotals.KeptBy(holds.Select(hold => hold.Memory?.Index).OfType<KeyIndexView>(),
            newest) / MemoryLimit();

    /// <summary>
    /// Renews or ends holds at once if the committed batches that readers keep exceed the memory limit. The applier calls it
    /// whenever it adds to a batch, and never while it replaces the store.
    /// </summary>
    public void LimitBatches(RetainedBatchCounter retained)
    {
        // Short reads keep batches too, and no check can end them. So repeat a check only if the size has changed.
        long bytes = retained.ChangeBytes;
        if (bytes > 0 && bytes != _checkedBatchBytes && bytes > MemoryLimit())
        {
            Check(isPeriodic: false);
            _checkedBatchBytes = retained.ChangeBytes;
        }
    }

    /// <summary>
    /// Ends all holds of the key index, because the index of a snapshot needs its memory. Until <see cref="AllowReadsOfIndex"/>,
    /// that includes each one that is added, since a read takes its view of the index some time before it registers.
    /// </summary>
    public void EndReadsOfIndex()
    {
        lock (_gate)
        {
            _endsReadsOfIndex = true;
        }

        Array.ForEach(Holds(), EndReadOfIndex);
    }

    /// <summary>Must be called before the first reader can see the new index.</summary>
    public void AllowReadsOfIndex()
    {
        lock (_gate)
        {
            _endsReadsOfIndex = false;
        }
    }

    private void EndReadOfIndex(LongReadHold hold)
    {
        const string Reason = "a received snapshot needs the memory of the old keys";
        if (hold.Memory?.Index is not null && hold.Fail(ErrorOf(hold, $"etcdserver: {Reason}")))
        {
            Ended?.Invoke(hold, Reason);
        }
    }

    private LongReadHold[] Holds()
    {
        lock (_gate)
        {
            return [.. _holds];
        }
    }

    /// <summary>Returns the bytes on the disk that only these holds keep. A file that was replaced counts as a whole.</summary>
    private static long PagesOf(List<LongReadHold> holds, StoreStateView newest) =>
        holds.Select(hold => hold.Pages?.Database).OfType<BoltDatabase>().Distinct()
            .Sum(database => database == newest.Rows.Committed.Database ? database.HeldSize : database.Size);

    /// <summary>Estimates the memory that only these holds keep: committed batches, and parts of the key index.</summary>
    private static long MemoryOf(List<LongReadHold> holds, StoreStateView newest)
    {
        (KeyIndexView? Index, BackendView View)[] kept =
            [.. holds.Select(hold => hold.Memory).OfType<(KeyIndexView?, BackendView)>()];
        return IndexGarbageTotals.KeptBy(kept.Select(each => each.Index).OfType<KeyIndexView>(), newest.Root)
            + kept.SelectMany(each => (Batch?[])[each.View.Committing, each.View.Current])
                .Except([newest.Rows.Committing, newest.Rows.Current]).Sum(batch => batch?.MemorySize ?? 0);
    }

    private void ScheduleCheck() => Supervisor.Require("old-states", Task.Delay(Interval, Time).ContinueWith(
        _ => CheckPeriodically(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default));

    private void CheckPeriodically()
    {
        lock (_gate)
        {
            if (_holds.Count == 0)
            {
                _isChecking = false;
                (Oldest, MemorySize) = (TimeSpan.Zero, 0);
                return;
            }
        }

        try
        {
            Check(isPeriodic: true);
        }
        finally
        {
            ScheduleCheck();
        }
    }

    /// <param name="isPeriodic">Whether <see cref="Interval"/> has passed. Other checks only limit the memory.</param>
    private void Check(bool isPeriodic)
    {
        using Lock.Scope checking = _checkLock.EnterScope();

        // Copy the list before beginRead returns the newest state below. A hold that is added later may have a still newer state,
        // and Renew must not move it back.
        LongReadHold[] holds = Holds();
        StoreStateView newest = default;
        try
        {
            newest = beginRead();
            List<LongReadHold> old = Renew(holds, newest, isPeriodic);
            Oldest = old.Select(hold => hold.Age).DefaultIfEmpty().Max();
            Enforce(old.FindAll(hold => hold.Memory is not null), left => MemoryOf(left, newest), MemoryLimit, "memory");
            if (isPeriodic)
            {
                Enforce(old.FindAll(hold => hold.HasOldPages(newest)), left => PagesOf(left, newest), PageLimit, "the database");
            }

            MemorySize = MemoryOf(old, newest);
        }
        catch (Exception error) when (error is EtcdException or Storage.StorageException)
        {
            // The member has stopped, or its database is damaged. No reader can continue, so end all holds.
            Array.ForEach(holds, hold => hold.Fail(hold.IsForPeer ? new IOException(error.Message, error) : error));
        }
        catch (Exception error)
        {
            Supervisor.Report("old-states", error);
        }
        finally
        {
            newest.Rows?.Release();
        }
    }

    /// <summary>Moves holds to the newest state, and returns those that still keep an old one.</summary>
    private static List<LongReadHold> Renew(LongReadHold[] holds, StoreStateView newest, bool isPeriodic)
    {
        List<LongReadHold> old = [];
        foreach (LongReadHold hold in holds)
        {
            if (isPeriodic)
            {
                hold.Tick();
                hold.Age += Interval;
            }

            if (hold.Renew(newest))
            {
                hold.Age = TimeSpan.Zero;
            }
            else
            {
                old.Add(hold);
            }
        }

        return old;
    }

    private void Enforce(List<LongReadHold> old, Func<List<LongReadHold>, long> costOf, Func<long> limitOf, string resource)
    {
        long whole = old.Count > 0 ? limitOf() : 0, cost = costOf(old);

        // Holds of the same state and the same rank end together, because a state is freed only when its last hold ends.
        foreach (var group in old
            .GroupBy(hold => (hold.IsAbandoned, hold.IsForPeer, IsStalled: hold.Idle > s_stalledAfter,
                hold.Age, State: hold.Pages?.TransactionId))
            .OrderBy(each => (!each.Key.IsAbandoned, each.Key.IsForPeer, !each.Key.IsStalled, -each.Key.Age, each.Key.State)))
        {
            long limit = whole / (group.Key.IsStalled ? 2 : 1) / (group.Key.IsAbandoned ? 16 : 1);
            if (cost <= limit)
            {
                continue;
            }

            string reason = $"the receiver is too slow: old states keep {cost} bytes of {resource}, and the limit is {limit}";
            foreach (LongReadHold hold in group)
            {
                if (hold.Fail(ErrorOf(hold, hold.IsForPeer ? reason : $"etcdserver: {reason}")))
                {
                    Ended?.Invoke(hold, reason);
                }
            }

            cost = costOf(old);
        }
    }

    /// <summary>
    /// Returns the error with which a hold is ended. For a client its code is UNAVAILABLE, after which clients retry a read,
    /// resume a watch, and treat the outcome of a write as unknown.
    /// </summary>
    private static Exception ErrorOf(LongReadHold hold, string message) =>
        hold.IsForPeer ? new IOException(message) : new EtcdException(StatusCode.Unavailable, message);
}
