using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Queues;
using Quorate.Replication.Start.Rules;
using Quorate.Storage.Files;

namespace Quorate.Replication.Context;

/// <summary>
/// What all parts of a running member share: its identity and settings, its view of the cluster, and the queues between its
/// loops. It refers to none of those parts. Any thread may use it.
/// </summary>
internal sealed class MemberContext(ulong id, MemberOptions options, ClusterStore cluster, LocalLineage lineage, MemberLogger log)
{
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile CancellationTokenSource _nextLeader = new();

    public ulong Id => id;

    public MemberOptions Options => options;

    public MemberLogger Log => log;

    public required IPeerTransport Transport { get; init; }

    public DiskSpaceReserve Disk => options.Disk!;

    public DateTimeOffset Started { get; } = options.Time.GetUtcNow();

    public required StartKind StartKind { get; init; }

    /// <summary>Whether the member started from an existing log, other than that of an interrupted first start.</summary>
    public bool IsRestart => StartKind is StartKind.Restart or StartKind.Force;

    /// <summary>
    /// Whether the member serves clients only after it has checked the hosts of --join for a competing cluster once more, because
    /// no other voter was serving at its start. Otherwise it serves as soon as it has published its name and client URLs.
    /// </summary>
    public bool AwaitsAdmission { get; init; }

    public MemberState State { get; } = new();

    public DivergenceState Divergence { get; } = new();

    public Findings Findings { get; } = new(log);

    /// <inheritdoc cref="Running.Member.ObserveExpiries"/>
    public Action<LeaseRevokeRequest, LeaseRevokeResponse>? LeaseExpired { get; set; }

    /// <summary>Returns this member's report about itself, without its stalls.</summary>
    public Func<ContactListResponse> Report { get; set; } = () => new();

    public PeerReports PeerReports { get; } = new();

    public PeerSilenceTimer Silence => field ?? Interlocked.CompareExchange(ref field, new(this), null) ?? field;

    public PeerVersions Versions => field ?? Interlocked.CompareExchange(ref field, new(this), null) ?? field;

    public SpareList Spares => field ?? Interlocked.CompareExchange(ref field, new(this), null) ?? field;

    public AutomaticChangeLog Changes => field ?? Interlocked.CompareExchange(ref field, new(this), null) ?? field;

    public MemberQueues Queues { get; } = new(options.HasThreads);

    public MemberLifetime Lifetime { get; } = new(options.HasThreads, log, options.Supervisor);

    public Supervisor Supervisor => options.Supervisor;

    public Inbox Inbox => Queues.Inbox;

    /// <inheritdoc cref="MemberLifetime.Ending"/>
    public CancellationToken Ending => Lifetime.Ending;

    public ClusterView Cluster => cluster.View;

    public ulong ClusterId => Cluster.ClusterId;

    public Lineage? Lineage => lineage.Current;

    public string AdvertisedVersion => EtcdVersion.FullFor(options.CompatVersion);

    /// <summary>The storage quota in bytes; 0 if there is none.</summary>
    public long QuotaBytes => Quota.Of(options.QuotaBackendBytes) is var quota && quota == long.MaxValue ? 0 : quota;

    /// <summary>The id of the leader; 0 if no leader is known.</summary>
    public ulong LeaderId => State.Leader;

    /// <summary>
    /// A token that is cancelled when this member next learns of a leader, or begins to manage the leases as the leader. Read it
    /// before <see cref="LeaderId"/>, so that a change between the two reads is not missed.
    /// </summary>
    public CancellationToken NextLeader => _nextLeader.Token;

    public bool IsLeader => State.Leads;

    public bool IsLearner => Cluster.Members.TryGetValue(id, out ClusterMember? own) && own.IsLearner;

    /// <summary>Whether this member is a learner with --join-as-learner. The flag alone does not prevent a promotion.</summary>
    public bool IsReplica => Options.StaysLearner && IsLearner;

    public ulong AppliedIndex => Queues.Waiters.Applied;

    /// <summary>Completes when the member has published its name and client URLs.</summary>
    public TaskCompletionSource Published { get; } =
        new(options.HasThreads ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);

    /// <summary>Completes when the member may serve clients.</summary>
    public Task Ready => _ready.Task;

    public bool IsReady => _ready.Task.IsCompletedSuccessfully;

    /// <summary>
    /// The options for tasks that a loop completes. Their continuations run asynchronously, so that they cannot block the loop.
    /// In a member without threads, they have to run on the current thread.
    /// </summary>
    public TaskCreationOptions ContinuationOptions =>
        options.HasThreads ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None;

    public bool IsConnected(ulong member) => member == id || Transport.ActiveSince(member) is not null;

    public void SetReady() => _ready.TrySetResult();

    /// <summary>Cancels <see cref="NextLeader"/>. Only the member loop may call it.</summary>
    public void AnnounceLeader()
    {
        CancellationTokenSource waiting = _nextLeader;
        _nextLeader = new CancellationTokenSource();
        if (options.HasThreads)
        {
            _ = waiting.CancelAsync();
        }
        else
        {
            waiting.Cancel();
        }
    }

    /// <summary>Runs a function on the member loop, the only thread that may use the Raft core.</summary>
    public async Task<T> OnLoopAsync<T>(Func<RaftNode, T> function, CancellationToken cancellation)
    {
        var result = new TaskCompletionSource<T>(ContinuationOptions);
        Inbox.Call(node => result.TrySetResult(function(node)));
        using CancellationTokenRegistration canceled = cancellation.Register(() => result.TrySetCanceled(cancellation));
        using CancellationTokenRegistration ended = Ending.Register(() => result.TrySetException(EtcdErrors.ServerStopped));
        return await result.Task.ConfigureAwait(false);
    }
}
