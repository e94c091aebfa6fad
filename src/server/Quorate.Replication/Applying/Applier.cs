using System.Diagnostics;
using Quorate.Auth.Errors;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Start.Bootstrap;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Applying;

/// <summary>
/// Applies committed entries in order. It is the only writer of the replicated state. The same database commit contains the
/// effects of an entry and its index (spec 05 §5.1), so that no restart applies an entry twice.
/// </summary>
/// <remarks>
/// <para>
/// Every entry takes effect exactly once. The applier checks that it gets the entries without a gap, and it closes a batch of
/// changes only between two entries. So each database commit holds the effects of exactly the entries up to its consistent index.
/// After a crash, the log supplies the entries after that index again, and entries up to it are skipped. A skipped or repeated
/// entry would make this member's revisions differ from those of the others for ever.
/// </para>
/// <para>
/// Callers get their responses before the database is committed. That loses nothing, because the entry is durable in the log, and
/// applying it again gives the same result. Waiting reads are released only after the effects of their index are visible.
/// </para>
/// </remarks>
internal sealed class Applier : Worker
{
    /// <summary>From this cluster version on, no member proposes entries of the v2 API.</summary>
    private static readonly Version s_firstVersionWithoutV2 = new(3, 6);

    private readonly PeekableQueue<object> _queue = new();
    private readonly List<PendingCall> _finished = [];
    private readonly DatabaseWorker _committer;
    private readonly CommitBatchPolicy _batches;
    private readonly SnapshotManager _snapshots;
    private readonly CompactionSteps _compaction;
    private readonly KeyIndexSaveSchedule _storedIndex;
    private readonly ConfigurationApplier _configuration;
    private readonly V2KeysGuard _v2;
    private readonly SimpleTokenFile _tokens;
    private readonly SkippedEntryRecord _skipped;
    private readonly Backend _backend;
    private readonly ClusterStore _cluster;
    private readonly LocalLineage _lineage;
    private readonly RequestApplier _requests;
    private readonly ProposalTable _table;
    private readonly ulong _memberId;
    private readonly CommitTimes _commitTimes;
    private readonly AppliedIndexWaiters _waiters;
    private readonly CompletionRunner _completions;
    private readonly MemberState _state;
    private readonly MemberLogger _log;
    private readonly TimeProvider _time;
    private readonly long _quota;
    private readonly bool _checksAllInvariants;
    private readonly ApplyObserver _observer;
    private ulong _applied;
    private long _newestProposal;
    private long _ownEntries;
    private volatile bool _isApplying;

    public Applier(MemberContext local, ReplicatedState stores, DatabaseWorker committer, BootstrapResult start)
        : base("applier")
    {
        ReplicatedState = stores;
        Inbox = local.Inbox;
        _committer = committer;
        committer.Applier = this;
        _batches = new CommitBatchPolicy(local, stores.Backend, stores.Alarms, committer, Describe);
        _v2 = new V2KeysGuard(local, stores.Cluster);
        _tokens = new SimpleTokenFile(local.Options, stores, local.Log);
        _tokens.Load();
        _skipped = new SkippedEntryRecord(local);
        _snapshots = new SnapshotManager(local, stores, start, _batches, _v2);
        _compaction = new CompactionSteps(local, stores, committer, _batches);
        _storedIndex = new KeyIndexSaveSchedule(local.Options, stores.Backend, stores.Keyspace, committer);
        _configuration = new ConfigurationApplier(local, stores, start.Configuration);
        _backend = stores.Backend;
        _cluster = stores.Cluster;
        _requests = stores.Requests;
        _lineage = start.Lineage;
        _table = local.Queues.Proposals;
        _memberId = local.Id;
        _commitTimes = local.Queues.CommitTimes;
        _waiters = local.Queues.Waiters;
        _completions = local.Queues.Completions;
        _state = local.State;
        _log = local.Log;
        _time = local.Options.Time;
        _quota = Quota.Of(local.Options.QuotaBackendBytes);
        _checksAllInvariants = local.Options.ChecksAllInvariants;
        _observer = new ApplyObserver(local.Options.Metrics, local.Options);
        _applied = start.Applied;
        _state.AppliedTerm = start.AppliedTerm;
        _waiters.SetApplied(_applied);
    }

    public ReplicatedState ReplicatedState { get; }

    /// <summary>
    /// Whether the applier is applying entries or installing a snapshot. A stall during that work is not reported as needing a
    /// restart, because the restart would only repeat the work. Any thread may read it.
    /// </summary>
    public bool IsApplying => _isApplying;

    /// <summary>
    /// The number of requests applied since the start whose ids suggest that this member has proposed them, including those whose
    /// callers no longer wait. Any thread may read it.
    /// </summary>
    public long OwnEntries => Volatile.Read(ref _ownEntries);

    private Inbox Inbox { get; }

    public void Enqueue(IReadOnlyList<Entry> entries)
    {
        _queue.Enqueue(entries);
        Wake();
    }

    /// <summary>
    /// Queues a received snapshot, before any entry that follows it. The database file that came with it must already be on disk,
    /// and the write-ahead log must record the snapshot.
    /// </summary>
    public void Install(Snapshot snapshot)
    {
        _queue.Enqueue(snapshot);
        Wake();
    }

    /// <summary>Runs an action on the applier thread, between two batches of entries.</summary>
    public void Call(Action action)
    {
        _queue.Enqueue(action);
        Wake();
    }

    /// <summary>
    /// Passes the state at the current index to an action as soon as the database is committed at that index. The applier
    /// continues meanwhile. The action runs on the committer thread and must open its view of the database before it returns. Any
    /// thread may call this method.
    /// </summary>
    public void Capture(Action<CapturedState> use) => Call(() => _batches.Capture(use));

    /// <summary>
    /// Applies what is queued and commits it. Only for a clean stop, after the loop has ended. Entries that wait for a compaction
    /// are left to the next start, which finds them in the log.
    /// </summary>
    public void Finish()
    {
        Work();
        _backend.Commit();
        _completions.Release(_finished);
        _tokens.Store();
        _storedIndex.StoreAtStop();
    }

    protected override bool IsShort => !_compaction.HasWork && !_batches.MustCommit
        && _queue.Count == 1 && _queue.TryPeek(out object? next) && next is IReadOnlyList<Entry> entries
        && InlineApplyPolicy.AreQuick(entries);

    /// <summary>
    /// Whether the next item is a received snapshot while a database commit is running. The snapshot replaces the database, so it
    /// has to wait. The committer wakes this loop afterwards.
    /// </summary>
    private bool WaitsForCommitter => _queue.TryPeek(out object? next) && next is Snapshot && !_committer.IsIdle;

    protected override TimeSpan DueIn
    {
        get
        {
            if (WaitsForCommitter)
            {
                return Timeout.InfiniteTimeSpan;
            }

            TimeSpan due = _batches.DueIn is { } commit ? Left(commit) : Timeout.InfiniteTimeSpan;
            if (_compaction.HasWork)
            {
                TimeSpan step = Left(_compaction.DueIn);
                due = due == Timeout.InfiniteTimeSpan || step < due ? step : due;
            }

            return due;
        }
    }

    protected override void Work()
    {
        while (!WaitsForCommitter && !IsHeldBack() && _queue.TryPeek(out object? next)
            && !(next is IReadOnlyList<Entry> && _compaction.HoldsEntries))
        {
            BeginStep();
            _isApplying = next is not Action;
            bool isDone = true;
            switch (next)
            {
                case IReadOnlyList<Entry> entries:
                    isDone = Apply(entries);
                    break;
                case Snapshot snapshot:
                    InstallNow(snapshot);
                    break;
                case Action action:
                    action();
                    break;
            }

            _isApplying = false;
            if (isDone)
            {
                _queue.TryDequeue(out _);
            }

            // Also between entries, because the queue of a member that lags behind is never empty. The responses go first,
            // because the others may wait for the disk.
            DeferredActionBatch.Flush();
            _compaction.StepIfDue();
            _batches.FreezeIfDue();
        }

        if (WaitsForCommitter)
        {
            return;
        }

        _compaction.StepIfDue();
        _storedIndex.StoreIfDue();
        _batches.FreezeIfDue();
    }

    /// <summary>The state at the last applied entry. Other threads may call it only before the start.</summary>
    public CapturedState Describe() =>
        new(_applied, _state.AppliedTerm, _configuration.Current, V2Membership.Of(_cluster.View).ToJson(), _backend);

    private void InstallNow(Snapshot snapshot)
    {
        SnapshotMetadata metadata = snapshot.Metadata;
        if (metadata.Index > _applied)
        {
            _snapshots.BeginInstall(snapshot, _applied);
            _compaction.Forget();
            _configuration.Reset(metadata.ConfState);
            _applied = metadata.Index;
            _state.AppliedTerm = metadata.Term;
            _waiters.SetApplied(_applied);
            _snapshots.EndInstall(metadata);
        }

        Inbox.Post(new LoopEvent(LoopEventKind.Applied, metadata.Index));
    }

    /// <summary>
    /// Returns false if some of the entries have to wait for a compaction or a commit. A later call skips the others.
    /// </summary>
    private bool Apply(IReadOnlyList<Entry> entries)
    {
        bool mattersToCore = false;
        long cost = 0, bytes = 0, start = _time.GetTimestamp();
        int index = 0;
        for (bool mustFreeze = false; index < entries.Count && !mustFreeze && !_compaction.HoldsEntries; index++)
        {
            Entry entry = entries[index];
            if (entry.Index <= _applied)
            {
                continue;
            }

            Require(entry.Index == _applied + 1, $"entry {entry.Index} would be applied after {_applied}");
            mattersToCore |= Apply(entry);
            _applied = entry.Index;
            bytes += entry.Data.Length;
            cost += EntryCostEstimator.Of(entry.Data.Length);
            _state.AppliedTerm = entry.Term;
            if (_checksAllInvariants)
            {
                ReplicatedState.CheckInvariants(entry.Index);
            }

            // Check after every entry, because even small entries can fill the batch of uncommitted changes: a put with
            // ignore_value writes a large stored value again.
            mustFreeze = _batches.MustFreeze;
        }

        long end = _time.GetTimestamp();
        cost = Math.Max(cost, EntryCostEstimator.Of(_time.GetElapsedTime(start, end)));
        _batches.PublishBatchRoom();
        _waiters.SetApplied(_applied);
        ReleaseApplied(_finished);
        Inbox.PostApplied(_applied, new AppliedBatch(cost, _newestProposal, end), isUrgent: mattersToCore);
        _snapshots.SaveIfDue(_applied, bytes);
        return index == entries.Count;
    }

    /// <summary>Applies one entry. Returns true if the member loop has to handle the result at once.</summary>
    private bool Apply(in Entry entry)
    {
        // After a restart, the log repeats entries whose effects are already in the database.
        bool hasEffects = entry.Index > _backend.ConsistentIndex;
        bool mattersToCore = false;
        switch (entry.Type)
        {
            case EntryType.Normal when entry.Data.Length == 0:
                Inbox.Post(new LoopEvent(LoopEventKind.LeaderEntryApplied, entry.Term), wake: false);
                mattersToCore = true;
                break;
            case EntryType.Normal when hasEffects:
                ApplyRequest(entry);
                break;
            case EntryType.ConfChange:
                _configuration.Apply(entry, hasEffects);
                mattersToCore = true;
                break;
            case EntryType.ConfChangeV2:
                throw new MemberFailedException(
                    $"entry {entry.Index} is of a type that no etcd member may propose: {entry.Type}");
        }

        if (hasEffects)
        {
            _backend.SetConsistentIndex(entry.Index, entry.Term);
        }

        return mattersToCore;
    }

    private void ApplyRequest(in Entry entry)
    {
        if (!EntryPayload.TryReadId(entry.Data.Span, out ulong id, out bool isV2))
        {
            _skipped.Add(entry.Index);
            return;
        }

        PendingProposal? proposal = id == 0 ? null : _table.RemoveMatching(id, entry.Data.Span);
        Require(!_checksAllInvariants || proposal is null || proposal.MayHaveTerm(entry.Term),
            $"entry {entry.Index} of term {entry.Term} has a proposal that was restricted to another term");
        _ownEntries += RequestIds.MayBeOf(_memberId, id) ? 1 : 0;
        long committed = _commitTimes.Take(entry.Index);
        proposal?.Call?.Reached(WritePhase.Committed, committed);
        _newestProposal = Math.Max(_newestProposal, proposal?.Number ?? 0);
        if (proposal is not { Kind: ProposalQueueClass.OpenEnded })
        {
            ApplyRequest(entry, proposal, isV2);
            return;
        }

        long start = _time.GetTimestamp();
        ApplyRequest(entry, proposal, isV2);
        proposal.ApplyTime = _time.GetElapsedTime(start);
    }

    private void ApplyRequest(in Entry entry, PendingProposal? proposal, bool isV2)
    {
        InternalRaftRequest? request = proposal?.Request
            ?? (isV2 ? EntryPayload.Translate(entry.Data) : EntryPayload.Parse(entry.Data));
        if (request is null)
        {
            if (!isV2)
            {
                _skipped.Add(entry.Index);
            }
            else
            {
                _v2.Check(entry);
            }

            Finish(proposal, null, null);
            return;
        }

        if (request.ClusterMemberAttrSet is not null)
        {
            _lineage.ObservePublication(_cluster.View, entry.Data.Span);
        }

        Version? version = _cluster.View.Version;
        object? response = null;
        Exception? error = null;
        long start = Stopwatch.GetTimestamp();
        try
        {
            response = _requests.Apply(request, isLocal: proposal is not null);
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            error = refusal;
        }

        _observer.Observe(request, (response as LazyResponse)?.Message ?? response, error, start);
        if (error is null && CheckQuota(request) is { } exceeded)
        {
            error = exceeded;
        }

        if (request.ClusterVersionSet is not null)
        {
            if (_cluster.View.Version < version)
            {
                // This is a downgrade. Save a snapshot, so that an older version need not replay entries that it cannot read.
                _snapshots.Force();
            }

            Inbox.Post(new LoopEvent(LoopEventKind.VersionApplied));
        }

        if (_cluster.View.IsAtLeast(6) && (isV2 || (version is not null && version < s_firstVersionWithoutV2)))
        {
            ForgetOldEntries(entry.Index);
        }

        // A compaction with the flag "physical" is answered only when the old revisions are removed from the database. That also
        // holds if it fails because an earlier request has already compacted its revision (spec 02 §6).
        if (proposal is not null && request.Compaction is { Physical: true }
            && error is null or EtcdException { Kind: EtcdErrorKind.Compacted })
        {
            FinishAfterCompaction(proposal, response, error);
            return;
        }

        Finish(proposal, response, error);
    }

    /// <summary>
    /// Members of etcd 3.7 stop when they read an entry of the v2 API. So this saves a snapshot, for a 3.7 member that starts on
    /// this data directory, and drops the entries up to an index from memory, so that one that joins is sent a snapshot instead.
    /// </summary>
    private void ForgetOldEntries(ulong through)
    {
        _snapshots.Force();
        _batches.Capture(_ => Inbox.Call(node => node.LogEntries.Compact(Math.Min(through, node.LogEntries.Applied))));
    }

    /// <summary>
    /// Returns an error if an applied request has exceeded the quota, and has the NOSPACE alarm raised. As in etcd, the write
    /// stays applied although its caller gets the error (spec 03 §5.2). A learner's quota does not count.
    /// </summary>
    private EtcdException? CheckQuota(InternalRaftRequest request)
    {
        if (_quota == long.MaxValue)
        {
            return null;
        }

        long cost = Quota.CostOf(request);
        if (cost == 0 || _backend.QuotaSize + cost < _quota
            || _cluster.View.Members.GetValueOrDefault(_memberId) is { IsLearner: true })
        {
            return null;
        }

        Inbox.Post(new LoopEvent(LoopEventKind.QuotaExceeded));
        return EtcdErrors.NoSpace;
    }

    private void FinishAfterCompaction(PendingProposal proposal, object? response, Exception? error) =>
        _compaction.WhenCommitted(() =>
        {
            if (proposal.TryFinish(response ?? proposal, error))
            {
                ReleaseApplied([proposal]);
            }
        });

    private void ReleaseApplied(List<PendingCall> finished)
    {
        long now = Stopwatch.GetTimestamp();
        foreach (PendingCall each in finished)
        {
            (each as PendingProposal)?.Call?.Reached(WritePhase.Applied, now);
        }

        _completions.Release(finished);
    }

    private void Finish(PendingProposal? proposal, object? response, Exception? error)
    {
        // A failed request has no response, and neither have some internal ones. The proposal then stands in as a placeholder.
        bool isDelivered = proposal is not null && proposal.TryFinish(response ?? proposal, error);
        if (isDelivered)
        {
            _finished.Add(proposal!);
        }

        if (!isDelivered || error is not null)
        {
            (response as LazyResponse)?.Dispose();
        }
    }
}
