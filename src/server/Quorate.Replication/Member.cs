using System.ComponentModel;
using Quorate.Auth;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication;
using Quorate.Replication.Applying;
using Quorate.Replication.Loop;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Starting;
using Quorate.Replication.Upkeep;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>
/// One member of a cluster: the loops that replicate, write, apply and commit entries, and the resulting state. <see
/// cref="StartAsync"/> starts it. It ends after <see cref="StopAsync"/>, or by itself (<see cref="Stopped"/>).
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class Member : IMember, IPeerHandler, IAsyncDisposable
{
    private readonly IPeerTransport _transport;
    private readonly MemberLog _log;
    private readonly MemberState _state = new();
    private readonly ProposalTable _table = new();
    private readonly Inbox _inbox = new();
    private readonly Completions _completions;
    private readonly AppliedWaiters _waiters;
    private readonly RequestIds _ids;
    private readonly ProposalRules _rules;
    private readonly ClusterStore _cluster;
    private readonly AlarmStore _alarms;
    private readonly MemberLoop _loop;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly Committer _committer;
    private readonly TickTasks _tickTasks;
    private readonly LocalHistory _history;
    private readonly Admission _admission;
    private readonly Removal _removal;
    private readonly ApplierWatchdog _watchdog;
    private readonly Worker[] _workers;
    private readonly CancellationTokenSource _ending = new();
    private readonly TaskCompletionSource _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<string> _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TimeProvider _time;
    private int _isEnding;
    private int _hasHandedOver;
    private int _isRemoved;
    private Task? _ended;

    private Member(MemberOptions options, IPeerTransport transport, MemberLog log, Bootstrapped start)
    {
        Options = options;
        _transport = transport;
        _log = log;
        _time = options.Time;
        Id = start.Id;
        Backend = start.Backend;
        _cluster = start.Cluster;
        _history = start.History;
        IsRestart = start.IsRestart;
        _completions = new Completions(inline: !options.HasThreads);
        _waiters = new AppliedWaiters(_completions);
        _ids = new RequestIds(Id, _time.GetUtcNow());
        _rules = new ProposalRules(this);
        Leases = new Lessor(Backend, options.LeaseTime ?? _time, options.MinLeaseTtl)
        {
            StoresCheckpoints = options.LeaseCheckpointPersist || Cluster.IsAtLeast(6),
        };
        Keyspace = new Keyspace(Backend, Leases);
        log.Info("kvstore restored", ("current-rev", Keyspace.Revision));
        Watches = new WatchHub(Keyspace);
        Auth = new AuthStore(Backend, new AuthOptions(options.AuthToken, TimeSpan.FromSeconds(options.AuthTokenTtl),
            options.BcryptCost), _time);
        _alarms = new AlarmStore(Backend);
        var requests = new RequestApplier(Backend, Keyspace, Leases, Auth, _alarms, _cluster,
            log)
        {
            OwnVersion = options.CompatVersion,
            CheckedParts = options.CheckedParts,
        };
        var node = new RaftNode(
            new RaftOptions
            {
                Id = Id,
                ElectionTick = options.ElectionTicks,
                PreVote = options.PreVote,
                HandsOverWhenStalled = true,
                WaitsForSlowVotes = true,
                StopsAtOwnRemoval = true,
                OmitsRepeatedResponses = true,
                MaxInflightMessages = options.MaxInflightMessages,
                MaxInflightBytes = (ulong)Math.Max(options.MaxEntryBytes / 4, 1 << 20),
                Applied = start.Applied,
                Random = options.Random,
                Log = log.Raft,
            },
            start.HardState, start.Entries, start.Configuration);
        _state.Term = node.Term;
        _state.Committed = node.LogEntries.Committed;
        _writer = new WalWriter(start.Log, start.Snapshots, transport, _time, log)
        {
            Inbox = _inbox,
            Metrics = options.Metrics
        };
        _committer = new Committer(Backend, Keyspace, start.Snapshots, options, log);
        _applier = new Applier(options, Backend, Keyspace, Leases, Auth, _alarms, _cluster, requests, _table, _waiters,
            _completions, _state,
            start.Snapshots, log, start)
        {
            Inbox = _inbox,
            Committer = _committer,
        };
        _committer.Applier = _applier;
        var reads = new ReadIndexBatcher(node, _ids, _waiters, _time) { Log = log };
        _loop = new MemberLoop(this, _inbox, node, options, _state, transport, _table, reads, _waiters, _completions, Leases, log)
        {
            Writer = _writer,
            DatabaseSize = () => Backend.Size,
            Applier = _applier,
            IsNewCluster = !start.IsRestart && !options.JoinsExisting,
        };
        _tickTasks = new TickTasks(this, options, _log);
        _admission = new Admission(this, start, log);
        _removal = new Removal(this, transport, _time, log);
        _watchdog = new ApplierWatchdog(this, log);
        _cluster.Changed += UpdatePeers;
        _workers = [_loop, _writer, _applier, _committer];
        foreach (Worker worker in _workers)
        {
            worker.Failed = (failed, error) => Fail(failed.Name, error);
        }

        Backend.Damaged += error => Fail("database", error);
    }

    public event Action<ulong>? LeaderChanged;

    public MemberOptions Options { get; }

    public ulong Id { get; }

    public ulong ClusterId => _cluster.View.ClusterId;

    public string AdvertisedVersion => EtcdVersion.FullFor(Options.CompatVersion);

    public ClusterView Cluster => _cluster.View;

    public Keyspace Keyspace { get; }

    public WatchHub Watches { get; }

    public Lessor Leases { get; }

    public AuthStore Auth { get; }

    public Backend Backend { get; }

    /// <summary>Whether the member started from an existing log.</summary>
    public bool IsRestart { get; }

    public ulong LeaderId => _state.Leader;

    public bool IsLeader => _state.Leads;

    public bool IsLearner => _cluster.View.Members.TryGetValue(Id, out ClusterMember? own) && own.IsLearner;

    public ulong Term => _state.Term;

    public ulong CommittedIndex => _state.Committed;

    public ulong AppliedIndex => _waiters.Applied;

    /// <summary>The term of the last applied entry.</summary>
    public ulong AppliedTerm => _state.AppliedTerm;

    public bool IsReady => _tickTasks.IsPublished;

    /// <summary>Completes when the member has published its name and client URLs. It serves clients from then on.</summary>
    public Task Ready => _tickTasks.Published;

    public IReadOnlyList<AlarmMember> Alarms => _alarms.All;

    public IReadOnlyList<string> Warnings => [.. _tickTasks.Warnings, .. _transport.Transfers];

    public long Quota => Replication.Quota.Of(Options.QuotaBackendBytes) is var quota && quota == long.MaxValue ? 0 : quota;

    public Task<string> Stopped => _stopped.Task;

    /// <summary>The error that ended the member; null if it did not fail.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Whether the member ended because it was removed from the cluster.</summary>
    public bool WasRemoved { get; private set; }

    /// <summary>Number of proposals that are not applied yet.</summary>
    public int PendingProposals => _table.Count;

    /// <summary>Raised on the log writer's thread after each sync of the log, with its duration.</summary>
    public event Action<TimeSpan>? LogSynced
    {
        add => _writer.Synced += value;
        remove => _writer.Synced -= value;
    }

    internal IPeerTransport Transport => _transport;

    internal MemberLoop Loop => _loop;

    internal Applier Applier => _applier;

    internal ClusterStore Store => _cluster;

    internal History? History => _history.Current;

    internal CancellationToken Ending => _ending.Token;

    /// <summary>
    /// Starts a member from its data directory, which the first start creates. Throws <see cref="BootstrapException"/> if it
    /// cannot start. The member serves clients when <see cref="Ready"/> completes.
    /// </summary>
    /// <param name="identified">Called when the member and cluster ids are known, before the transport starts.</param>
    public static async Task<Member> StartAsync(MemberOptions options, IPeerTransport transport, CancellationToken cancellation,
        Action<Member>? identified = null)
    {
        var log = new MemberLog(options.Log);
        (Member Member, Bootstrapped Start) made;
        try
        {
            made = await MakeAsync(options, transport, log, cancellation).ConfigureAwait(false);
        }
        catch (Storage.StorageException error)
        {
            // The start did not check all pages first. Without the checkpoint it does, and replaces a damaged database.
            if (!Backend.ForgetCheckpoint(options.Files, options.CheckpointPath))
            {
                throw;
            }

            log.Warn("the database is damaged; starting again with a check of all of it", ("error", error.Message));
            made = await MakeAsync(options, transport, log, cancellation).ConfigureAwait(false);
        }

        identified?.Invoke(made.Member);
        made.Member.Run(made.Start);
        made.Member._running.SetResult();
        return made.Member;
    }

    private static async Task<(Member Member, Bootstrapped Start)> MakeAsync(MemberOptions options, IPeerTransport transport,
        MemberLog log, CancellationToken cancellation)
    {
        Bootstrapped start = await new Bootstrap(options, transport, log).RunAsync(cancellation).ConfigureAwait(false);
        try
        {
            return (new Member(options, transport, log, start), start);
        }
        catch (Exception error)
        {
            start.Log.Dispose();
            start.Backend.Dispose();
            throw error is AuthException or RaftFatalException or FormatException ? new BootstrapException(error.Message, error)
                : error;
        }
    }

    /// <summary>
    /// Stops the member. A leader transfers its leadership first. Waiting requests fail with <see
    /// cref="EtcdErrors.ServerStopped"/>, and all accepted entries are written to disk.
    /// </summary>
    public async Task StopAsync(CancellationToken cancellation = default)
    {
        if (Volatile.Read(ref _isEnding) == 0)
        {
            await HandOverAsync(cancellation).ConfigureAwait(false);
        }

        await EndAsync("stopped").ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync() => await StopAsync().ConfigureAwait(false);

    /// <summary>Runs all pending work of a member without threads on the current one. Returns false if there was none.</summary>
    /// <param name="mayRun">
    /// Returns false for the names of loops to hold back, which simulates a slow disk. Null runs all loops.
    /// </param>
    public bool Step(Predicate<string>? mayRun = null)
    {
        bool any = false, more = true;
        while (more)
        {
            more = false;
            foreach (Worker worker in _workers)
            {
                more |= worker.StepIfDue(mayRun);
            }

            more |= _completions.RunInline();
            any |= more;
        }

        return any;
    }

    /// <summary>The time until timed work is due, for a member without threads.</summary>
    public TimeSpan TimeUntilDue => _workers.Select(worker => worker.TimeUntilDue).Where(due => due != Timeout.InfiniteTimeSpan)
        .Min();

    /// <summary>
    /// Ends a member without threads as a crash would: nothing more is written, and no file is closed properly.
    /// </summary>
    public void Crash()
    {
        Volatile.Write(ref _isEnding, 1);
        foreach (Worker worker in _workers)
        {
            worker.Stop();
        }

        _loop.Abandon();
        _stopped.TrySetResult("crashed");
    }

    private void Run(Bootstrapped start)
    {
        _transport.Start(this);
        foreach (ClusterMember member in start.Remotes)
        {
            _transport.AddRemote(member.Id, member.PeerUrls);
        }

        foreach (ClusterMember member in _cluster.View.Sorted.Where(member => member.Id != Id))
        {
            _transport.AddPeer(member.Id, member.PeerUrls);
        }

        string version = _cluster.View.Version is { } known ? known.ToString(2) : "to_be_decided";
        _log.Info("starting etcd server", _log.Local, ("local-server-version", AdvertisedVersion), ("cluster-version", version));
        if (Options.HasThreads)
        {
            foreach (Worker worker in _workers)
            {
                worker.StartThread();
            }

            _ = Watches.RunAsync(_ending.Token);
        }

        foreach (Worker worker in _workers)
        {
            worker.Wake();
        }

        _tickTasks.Start();
        if (_cluster.View.Removed.Contains(Id))
        {
            // The member stopped before the others knew of its removal.
            _ = EndRemovedAsync(TimeSpan.Zero);
        }

        _ = new ClusterSurvey(this, _history, _log).RunAsync();
    }

    /// <summary>Ends the member because of an error.</summary>
    internal void Fail(string what, Exception error)
    {
        Failure ??= error;
        if (Volatile.Read(ref _isRemoved) == 0)
        {
            _log.Error($"the member cannot continue: {what}", _log.Local, ("error", error.Message));
        }

        // Not on the loop that failed, because EndAsync waits for the loops.
        _ = Options.HasThreads ? Task.Run(() => EndAsync(error.Message)) : EndAsync(error.Message);
    }

    internal Task EndAsync(string reason)
    {
        if (Interlocked.Exchange(ref _isEnding, 1) == 0)
        {
            _ended = EndCoreAsync(reason);
        }

        return _ended ?? _stopped.Task;
    }

    private async Task EndCoreAsync(string reason)
    {
        if (Options.HasThreads)
        {
            // A peer can report a removal before all threads are started.
            await _running.Task.ConfigureAwait(false);
            await _ending.CancelAsync().ConfigureAwait(false);
        }
        else
        {
            // Cancel synchronously: no other thread could run the callbacks.
            _ending.Cancel();
        }

        foreach (Worker worker in _workers)
        {
            worker.Stop();
        }

        try
        {
            if (Failure is null)
            {
                // Keep this order: the database must not be ahead of the log.
                _writer.Finish();
                _committer.Finish();
                _applier.Finish();
            }
            else
            {
                _writer.Abandon();
                if (Failure is Storage.StorageException)
                {
                    // Make the next start check all pages, so that it finds the damage and replaces the database.
                    Backend.ForgetCheckpoint(Options.Files, Options.CheckpointPath);
                }
            }
        }
        catch (Exception error)
        {
            Failure ??= error;
            _log.Error("failed to close", _log.Local, ("error", error.Message));
        }

        _loop.Abandon();
        _completions.RunInline();
        if (Failure is IOException or Storage.StorageException or UnauthorizedAccessException)
        {
            await NoticeRemovalAsync().ConfigureAwait(false);
        }

        await _transport.StopAsync().ConfigureAwait(false);
        Backend.Dispose();
        _stopped.TrySetResult(reason);
    }
}
