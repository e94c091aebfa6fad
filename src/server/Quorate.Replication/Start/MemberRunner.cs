using Quorate.Raft.Verification;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Replication.Start.Joining;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start;

/// <summary>
/// Runs the member of one process, and starts it again where that helps. The program, the embedded server and the simulator all
/// use this loop, and only it decides that a member's data goes away.
/// </summary>
internal sealed class MemberRunner(TimeProvider time)
{
    private Member? _member;
    private bool _isRetry;

    public HostDrainState Drain { get; } = new(time);

    /// <inheritdoc cref="Joiner.SpentId"/>
    public ulong SpentId { get; private set; }

    /// <summary>Called when another attempt is decided, before any data is touched.</summary>
    public Action<RetryReason>? Retrying { get; set; }

    /// <summary>Makes attempts until one ends with another outcome than <see cref="RunOutcome.Retry"/>.</summary>
    /// <param name="start">
    /// Prepares the host, calls <see cref="StartMemberAsync"/>, and completes when the member serves. If it fails without a
    /// cancellation, it must have stopped the member.
    /// </param>
    /// <param name="waitForEnd">
    /// Returns true once the member has ended by itself and has closed its files, or false to leave it to the host.
    /// </param>
    public async Task<RunOutcome> RunAsync(Func<Task> start, Func<Task<bool>> waitForEnd, CancellationToken cancellation)
    {
        while (true)
        {
            RunOutcome outcome = await AttemptAsync(start, waitForEnd, cancellation).ConfigureAwait(false);
            if (outcome is not RunOutcome.Retry retry)
            {
                return outcome;
            }

            _isRetry = true;
            Retrying?.Invoke(retry.Reason);
            if (_member is not null)
            {
                PrepareRetry(_member, retry.Reason);
            }
        }
    }

    /// <summary>Runs the <see cref="MemberStart"/> of the current attempt, which describes the parameters.</summary>
    public async Task<Member> StartMemberAsync(MemberOptions options, IPeerTransport transport, Joiner? joiner,
        Action<IReadOnlyList<string>>? checkPeerUrls, Action<Member>? identified, CancellationToken cancellation)
    {
        var start = new MemberStart(options, transport, joiner)
        {
            IsRetry = _isRetry,
            CheckPeerUrls = checkPeerUrls,
            Identified = identified,
        };
        return _member = await start.RunAsync(cancellation).ConfigureAwait(false);
    }

    /// <param name="ended">Null if the start failed before there was a member.</param>
    /// <param name="startError">Null if the member has served.</param>
    internal static RunOutcome Judge(Member? ended, Exception? startError) => ended switch
    {
        null when startError is DataAppearedException => new RunOutcome.Retry(RetryReason.DataAppeared),
        null when startError is PeerUrlsChangedException => new RunOutcome.Retry(RetryReason.PeerUrlsChanged),
        { HasHandedOver: true } => new RunOutcome.Retry(RetryReason.HandedOver),
        { WasRemoved: true, WasDroppedByRecovery: false } when SpareLearnerData.IsSpare(ended.Options, ended.Id) =>
            new RunOutcome.Retry(RetryReason.NotNeeded),
        { IsReleased: true } => new RunOutcome.Retry(RetryReason.Released),
        { WasRemoved: true } => new RunOutcome.Retire(startError),
        { Options.UsesJoin: true, AppliedIndex: 0 } when ShowsSpentId(ended.Failure) =>
            new RunOutcome.Retry(RetryReason.IdSpent),

        // A start has its own repair. If that has not helped, further starts would fail in the same way. Without its log,
        // the member would follow the flags of its first start once more.
        { MayHeal: true } when startError is null && WriteAheadLog.Exists(ended.Options.Files, ended.Options.LogDirectory) =>
            new RunOutcome.Retry(RetryReason.DatabaseDamaged),
        _ => new RunOutcome.Fail(startError),
    };

    /// <summary>Whether a member's failure shows that an earlier member with its id had data which it lacks.</summary>
    internal static bool ShowsSpentId(Exception? failure) =>
        failure is RaftFatalException { LogLacksEntries: true } or BootstrapException { HasRunBefore: true };

    private async Task<RunOutcome> AttemptAsync(Func<Task> start, Func<Task<bool>> waitForEnd, CancellationToken cancellation)
    {
        _member = null;
        try
        {
            await start().ConfigureAwait(false);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            return Judge(_member, error);
        }

        return await waitForEnd().ConfigureAwait(false) ? Judge(_member, startError: null) : new RunOutcome.Serve();
    }

    private void PrepareRetry(Member ended, RetryReason reason)
    {
        var log = new MemberLogger(ended.Options.Log);
        var data = SpareLearnerData.In(ended.Options);
        switch (reason)
        {
            case RetryReason.DatabaseDamaged:
                log.Error("server error", ("error", ended.Failure!.Message));
                log.Warn("starting again, to take the database of another member");
                return;
            case RetryReason.IdSpent:
                data.DeleteLog();
                log.Warn("this member has run before under its id, and has lost that data; starting again to get a new id");
                break;
            case RetryReason.NotNeeded:
                data.Discard();
                log.Warn("this member is not needed; it has deleted its copy, and waits as a spare");
                break;
            case RetryReason.Released:
                string fate = data.SetAside() ? "set its data aside" : "deleted its data, to keep that of an earlier cluster";
                log.Warn($"this member was replaced or drained; it has {fate}, and waits as a spare", ("path", data.AsidePath));
                break;
            case RetryReason.HandedOver:
                data.Discard();
                log.Info("this member has handed its seat over; it has deleted its copy, and waits as a spare");
                break;
        }

        SpentId = ended.Id;
    }
}
