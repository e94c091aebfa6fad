using Quorate.Auth;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Raft.Quorum;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Server.Operations;
using Quorate.Server.Replication;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Applying;

/// <summary>
/// Applies committed entries in order. It is the only writer of the replicated state. The same database commit contains the
/// effects of an entry and its index (spec 05 §5.1), so that no restart applies an entry twice.
/// </summary>
internal sealed partial class Applier : Worker
{
    /// <summary>Up to this many quick requests are applied in less time than another thread takes to wake up.</summary>
    private const int FewEntries = 16;

    /// <summary>From this cluster version on, no member proposes entries of the v2 API.</summary>
    private static readonly Version s_firstVersionWithoutV2 = new(3, 6);

    private readonly WorkQueue<object> _queue = new();
    private readonly List<PendingCall> _finished = [];
    private readonly MemberOptions _options;
    private readonly Backend _backend;
    private readonly Keyspace _keyspace;
    private readonly ClusterStore _cluster;
    private readonly LocalHistory _history;
    private readonly RequestApplier _requests;
    private readonly ProposalTable _table;
    private readonly AppliedWaiters _waiters;
    private readonly Completions _completions;
    private readonly MemberState _state;
    private readonly SnapshotFiles _snapshots;
    private readonly MemberLog _log;
    private readonly TimeProvider _time;
    private readonly ulong _id;
    private readonly long _quota;
    private readonly ApplyObserver _observer;
    private Configuration _configuration;
    private ulong _applied;
    private long _lastFreeze;
    private long _newestProposal;
    private bool _hasReportedV2Keys;
    private volatile bool _isApplying;

    public Applier(MemberContext local, ReplicatedState stores, DatabaseCommitter committer, Bootstrapped start)
        : base("applier")
    {
        ReplicatedState = stores;
        Committer = committer;
        committer.Applier = this;
        Inbox = local.Inbox;
        _id = local.Id;
        _options = local.Options;
        _backend = stores.Backend;
        _keyspace = stores.Keyspace;
        _cluster = stores.Cluster;
        _requests = stores.Requests;
        _history = start.History;
        _table = local.Queues.Proposals;
        _waiters = local.Queues.Waiters;
        _completions = local.Queues.Completions;
        _state = local.State;
        _snapshots = start.Snapshots;
        _log = local.Log;
        _time = _options.Time;
        _quota = Quota.Of(_options.QuotaBackendBytes);
        _observer = new ApplyObserver(_options.Metrics, _options);
        _configuration = Configuration.From(start.Configuration);
        _applied = start.Applied;
        _snapshotIndex = start.SnapshotIndex;
        _state.AppliedTerm = start.AppliedTerm;
        _waiters.SetApplied(_applied);
        _lastFreeze = _lastCompactStep = _time.GetTimestamp();
    }

    public ReplicatedState ReplicatedState { get; }

    /// <summary>
    /// Whether the applier is applying entries or installing a snapshot. However long that takes, a restart would only repeat it.
    /// Any thread may read it.
    /// </summary>
    public bool IsApplying => _isApplying;

    private DatabaseCommitter Committer { get; }

    private Inbox Inbox { get; }

    public void Enqueue(IReadOnlyList<Entry> entries)
    {
        _queue.Enqueue(entries);
        Wake();
    }

    /// <summary>
    /// Queues a received snapshot, before any entry that follows it. Its database must be stored and its message be in the log.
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

    /// <summary>Applies everything queued and commits it. Only for a clean stop, after the loop has ended.</summary>
    public void Finish()
    {
        Work();
        _backend.Commit();
        _completions.Release(_finished);
        _keyspace.StoreIndex(_options.StoredIndexBytes);
    }

    protected override bool IsShort => !_keyspace.CanRemoveCompacted && _captures.Count == 0 && !HasBatches(1)
        && _queue.Count == 1 && _queue.TryPeek(out object? next) && next is IReadOnlyList<Entry> { Count: <= FewEntries } entries
        && entries.All(IsQuick);

    /// <summary>
    /// A received snapshot replaces the database, so it has to wait for a running commit. The committer wakes this loop
    /// afterwards.
    /// </summary>
    private bool WaitsForCommitter => _queue.TryPeek(out object? next) && next is Snapshot && !Committer.IsIdle;

    protected override TimeSpan DueIn
    {
        get
        {
            if (WaitsForCommitter)
            {
                return Timeout.InfiniteTimeSpan;
            }

            TimeSpan due = Timeout.InfiniteTimeSpan;
            if (_backend.PendingOperations > 0 && Committer.IsIdle)
            {
                due = Left(_options.BackendBatchInterval - _time.GetElapsedTime(_lastFreeze));
            }

            if (_keyspace.CanRemoveCompacted)
            {
                TimeSpan step = CompactionDueIn;
                due = due == Timeout.InfiniteTimeSpan || step < due ? step : due;
            }

            return due;
        }
    }

    protected override void Work()
    {
        while (!WaitsForCommitter && !IsHeldBack() && _queue.TryDequeue(out object? next))
        {
            BeginStep();
            _isApplying = next is not Action;
            switch (next)
            {
                case IReadOnlyList<Entry> entries:
                    Apply(entries);
                    break;
                case Snapshot snapshot:
                    InstallNow(snapshot);
                    break;
                case Action action:
                    action();
                    break;
            }

            _isApplying = false;
            FreezeIfDue();
        }

        if (WaitsForCommitter)
        {
            return;
        }

        StepCompaction();
        StoreIndexIfDue();
        FreezeIfDue();
        TryCapture();
    }

    private bool IsQuick(Entry entry) => EntryPayload.TryReadId(entry.Data.Span, out ulong id, out _)
        && _table.Find(id) is { IsQuick: true };

    private void Apply(IReadOnlyList<Entry> entries)
    {
        bool mattersToCore = false;
        long cost = 0, start = _time.GetTimestamp();
        for (int index = 0; index < entries.Count; index++)
        {
            Entry entry = entries[index];
            if (entry.Index <= _applied)
            {
                continue;
            }

            mattersToCore |= Apply(entry);
            _applied = entry.Index;
            _bytesSinceSnapshot += entry.Data.Length;
            cost += EntryCost.Of(entry.Data.Length);
            _state.AppliedTerm = entry.Term;
        }

        long end = _time.GetTimestamp();
        cost = Math.Max(cost, EntryCost.Of(_time.GetElapsedTime(start, end)));
        PublishBatchRoom();
        _waiters.SetApplied(_applied);
        _completions.Release(_finished);
        Inbox.PostApplied(_applied, new AppliedBatch(cost, _newestProposal, end), isUrgent: mattersToCore);
        SnapshotIfDue();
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
                ApplyConfiguration(RaftWire.DecodeConfChange(entry.Data), entry, hasEffects);
                mattersToCore = true;
                break;
            case EntryType.ConfChangeV2:
                throw new MemberFailedException(
                    $"entry {entry.Index} is of a type that no etcd member may propose: {entry.Type}");
        }

        if (hasEffects && !(IsPlanted(Bug.IndexStaysWithoutKeys) && entry is { Type: EntryType.Normal, Data.Length: > 0 }
            && InternalRaftRequest.Parser.ParseFrom(entry.Data.Span) is { Put: null, Txn: null, DeleteRange: null }))
        {
            _backend.SetConsistentIndex(entry.Index, entry.Term);
        }

        return mattersToCore;
    }

    private void ApplyRequest(in Entry entry)
    {
        if (!EntryPayload.TryReadId(entry.Data.Span, out ulong id, out bool isV2))
        {
            _log.Error("ignored an entry that is no request", ("index", entry.Index));
            return;
        }

        PendingProposal? proposal = id == 0 ? null : _table.RemoveMatching(id, entry.Data.Span);
        _newestProposal = Math.Max(_newestProposal, proposal?.Number ?? 0);
        if (proposal is not { Kind: ProposalKind.OpenEnded })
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
                _log.Error("ignored a request that cannot be read", ("index", entry.Index));
            }
            else if (!_options.DropsV2Keys && V2Keys.AreWrittenBy(entry))
            {
                IgnoreV2Keys("the cluster's log", entry.Index);
            }

            Finish(proposal, null, null);
            return;
        }

        if (request.ClusterMemberAttrSet is not null)
        {
            _history.ObservePublication(_cluster.View, entry.Data.Span);
        }

        Version? version = _cluster.View.Version;
        object? response = null;
        Exception? error = null;
        long start = System.Diagnostics.Stopwatch.GetTimestamp();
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
            // After a downgrade, the log must soon contain only what older versions can read.
            _mustSnapshot |= _cluster.View.Version < version;
            Inbox.Post(new LoopEvent(LoopEventKind.VersionApplied));
        }

        if (_cluster.View.IsAtLeast(6) && (isV2 || (version is not null && version < s_firstVersionWithoutV2)))
        {
            ForgetOldEntries(entry.Index);
        }

        if (response is CompactionApplied compaction && error is null)
        {
            if (request.Compaction.Physical && proposal is not null && !compaction.Physical.IsCompleted)
            {
                FinishLater(proposal, compaction);
                return;
            }

            response = compaction.Response;
        }

        Finish(proposal, response, error);
    }

    /// <summary>
    /// Members of etcd 3.7 stop when they read an entry of the v2 API. A snapshot replaces these entries, both for a 3.7 member
    /// that joins and for one that starts on this data directory.
    /// </summary>
    private void ForgetOldEntries(ulong through)
    {
        _mustSnapshot = true;
        _captures.Add(_ => Inbox.Call(node => node.LogEntries.Compact(Math.Min(through, node.LogEntries.Applied))));
    }

    /// <summary>
    /// A member that is still joining stops. One that serves continues, because otherwise a single write to a member of etcd
    /// would stop all members of Quorate at once.
    /// </summary>
    private void IgnoreV2Keys(string place, ulong index)
    {
        if (_cluster.View.StandingOf(_id) != Standing.Started)
        {
            throw new MemberFailedException(V2Keys.Refusal(place));
        }

        if (!_hasReportedV2Keys)
        {
            _hasReportedV2Keys = true;
            new V2LossFile(_options.Files, _options.DataDirectory).Create();
            _log.Error("ignored a write of the v2 API: this member lacks the key, and its snapshots delete it on other members",
                ("found-in", place), ("index", index), ("remedy", V2Keys.Remedy));
        }
    }

    /// <summary>The write stays applied: only its caller gets an error, and the alarm is raised (spec 03 §5.2).</summary>
    private EtcdException? CheckQuota(InternalRaftRequest request)
    {
        if (_quota == long.MaxValue)
        {
            return null;
        }

        long cost = Quota.CostOf(request);
        if (cost == 0 || _backend.QuotaSize + cost < _quota)
        {
            return null;
        }

        Inbox.Post(new LoopEvent(LoopEventKind.QuotaExceeded));
        return EtcdErrors.NoSpace;
    }

    private void FinishLater(PendingProposal proposal, CompactionApplied compaction) =>
        compaction.Physical.GetAwaiter().OnCompleted(() =>
        {
            if (proposal.TryFinish(compaction.Response, null))
            {
                _completions.Release([proposal]);
            }
        });

    private void Finish(PendingProposal? proposal, object? response, Exception? error)
    {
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

    private void ApplyConfiguration(ConfChange change, in Entry entry, bool hasEffects)
    {
        PendingProposal? proposal = change.Id == 0 ? null : _table.RemoveMatching(change.Id, entry.Data.Span);
        EtcdException? error = null;
        if (hasEffects)
        {
            ClusterMember? member = null;
            bool isPromotion = false;
            try
            {
                error = _cluster.Validate(change, out member, out isPromotion);
            }
            catch (FormatException malformed)
            {
                throw new MemberFailedException($"entry {entry.Index}: {malformed.Message}");
            }

            if (error is not null)
            {
                // Still report it to the core, without a member: the core accepts no other change until this one is done.
                change = change with { NodeId = 0 };
            }
            else
            {
                _cluster.Apply(change, member, isPromotion);
                if (isPromotion && _cluster.LearnersCalledVoters.Contains(change.NodeId) && !_cluster.View.IsAtLeast(7))
                {
                    _log.Warn("promoted a learner whose URLs were updated; members of etcd before 3.5.31 and 3.6.12 refuse that, "
                        + "and count other majorities", ("promoted-member-id", change.NodeId.ToString("x")),
                        ("remedy", "if the cluster has or had such members, remove the promoted member and add it again"));
                }
            }
        }

        ConfChangeV2 general = change.ToV2();
        _configuration = _configuration.Apply(general);
        ReportConfiguration();
        if (hasEffects)
        {
            _backend.Put(Buckets.Meta, MetaKeys.ConfState, ConfStateJson.Encode(_configuration.ToConfState()));
        }

        if (proposal is not null && !proposal.TryFinish(_cluster.View, error))
        {
            proposal = null;
        }

        Inbox.Post(new LoopEvent(LoopEventKind.ConfigurationApplied, 0, new ConfigurationApplied(general, proposal)),
            wake: false);
        if (hasEffects && error is null)
        {
            _log.Info("applied a configuration change through raft", _log.Local, ("raft-conf-change", $"ConfChange{change.Type}"),
                ("raft-conf-change-node-id", change.NodeId.ToString("x")));
            if (change.Type == ConfChangeType.RemoveNode)
            {
                Inbox.Post(new LoopEvent(LoopEventKind.RemovalApplied, change.NodeId), wake: false);
            }
        }
    }

    private void ReportConfiguration()
    {
        static string Ids(IEnumerable<ulong> ids) => $"=({string.Join(' ', ids.Order().Select(id => id.ToString("x")))})";
        ConfState state = _configuration.ToConfState();
        string learners = state.Learners.Count > 0 ? $" learners{Ids(state.Learners)}" : "";
        _log.Raft($"{_log.LocalId} switched to configuration voters{Ids(state.Voters)}{learners}");
    }
}
