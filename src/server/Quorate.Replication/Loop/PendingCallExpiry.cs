using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Ends the proposals and reads that will get no result: those that were cancelled, have timed out, were lost with a leader, or
/// wait while the member stops. Only the member loop uses this class.
/// </summary>
internal sealed class PendingCallExpiry(MemberContext local, RaftNode node, ReadIndexBatcher reads)
{
    private readonly TimeProvider _time = local.Options.Time;
    private readonly ProposalTable _table = local.Queues.Proposals;
    private readonly List<PendingCall> _finished = [];
    private ulong _newestLeaderEntry;
    private long _newestLeaderEntrySince;

    /// <summary>
    /// Notes that the first entry of a term was applied. Returns false, and changes nothing, if this term or a later one was
    /// noted before.
    /// </summary>
    public bool NoteLeaderEntry(ulong term)
    {
        if (term <= _newestLeaderEntry)
        {
            return false;
        }

        _newestLeaderEntry = term;
        _newestLeaderEntrySince = _time.GetTimestamp();
        return true;
    }

    /// <summary>
    /// Whether a proposal may be given to the core now. If it was cancelled, or is restricted to a term that this member does not
    /// lead, this ends its call with an error and returns false.
    /// </summary>
    public bool MayPropose(PendingProposal proposal)
    {
        if (proposal.OnlyInTerm != 0 && (node.Role != RaftRole.Leader || node.Term != proposal.OnlyInTerm))
        {
            Fail(proposal, EtcdErrors.LeaderChanged);
        }
        else if (!proposal.IsFinished && proposal.IsCancelled)
        {
            Fail(proposal, new OperationCanceledException(proposal.Cancellation));
        }

        return !proposal.IsFinished;
    }

    public void Fail(PendingProposal proposal, Exception error)
    {
        if (_table.Remove(proposal) && proposal.TryFinish(null, error))
        {
            _finished.Add(proposal);
        }
    }

    /// <summary>Adds a call that has its result to those that <see cref="Release"/> resumes.</summary>
    public void AddFinished(PendingCall call) => _finished.Add(call);

    /// <summary>Resumes the callers of the calls that have ended.</summary>
    public void Release() => local.Queues.Completions.Release(_finished);

    /// <summary>Ends the calls that were cancelled, have exceeded their time limit, or were lost with a leader.</summary>
    public void Expire()
    {
        foreach (PendingProposal proposal in _table.All)
        {
            if (FindError(proposal) is { } error)
            {
                Fail(proposal, error);
            }
        }

        if (reads.Expire(FindError, _finished))
        {
            local.Log.Warn("timed out waiting for read index response (local node might have slow network)",
                ("timeout", local.Options.RequestTimeout));
        }

        local.Queues.Waiters.Expire(FindError, _finished);
        Release();
    }

    /// <summary>Ends all calls with an error, because the member has stopped.</summary>
    public void FailAll()
    {
        foreach (PendingProposal proposal in _table.All)
        {
            Fail(proposal, EtcdErrors.ServerStopped);
        }

        reads.Expire(_ => EtcdErrors.ServerStopped, _finished);
        local.Queues.Waiters.Expire(_ => EtcdErrors.ServerStopped, _finished);
        Release();
    }

    /// <summary>Returns the error with which a proposal must end now; null if it may keep waiting.</summary>
    private Exception? FindError(PendingProposal proposal)
    {
        if (proposal.IsCancelled && proposal is not { WasProposed: true, Call.NeedsOutcome: true })
        {
            return new OperationCanceledException(proposal.Cancellation);
        }

        if (_time.GetElapsedTime(proposal.Started) >= local.Options.RequestTimeout
            && (proposal.Type == EntryType.Normal || proposal.WasProposed))
        {
            return TimeoutOf(proposal);
        }

        return WasLostWithLeader(proposal) ? EtcdErrors.TimedOutDueToLeaderFailure : null;
    }

    /// <summary>Returns the error with which a read must end now; null if it may keep waiting.</summary>
    private Exception? FindError(PendingRead read)
    {
        if (read.IsCancelled)
        {
            return new OperationCanceledException(read.Cancellation);
        }

        if (_time.GetElapsedTime(read.Started) >= local.Options.RequestTimeout)
        {
            return EtcdErrors.TimedOut;
        }

        bool isLate = read.Confirmed is { } confirmed && _time.GetElapsedTime(confirmed) >= read.ApplyLimit;
        return isLate ? EtcdErrors.TimedOutWaitingForApply : null;
    }

    /// <summary>
    /// Whether the outcome of a proposal will probably stay unknown: it was sent to a former leader, was not applied before the
    /// first entry of a later leader, and cannot be repeated. A proposal that can be repeated does not match, because
    /// <see cref="LocalProposals.RepeatLost"/> has already marked it as not proposed. The former leader gets one heartbeat
    /// interval after that first entry to forward the proposal.
    /// </summary>
    private bool WasLostWithLeader(PendingProposal proposal) =>
        proposal is { Type: EntryType.Normal, WasProposed: true } && proposal.ProposedInTerm < _newestLeaderEntry
        && _time.GetElapsedTime(_newestLeaderEntrySince) >= local.Options.HeartbeatInterval;

    /// <summary>Returns the error for a proposal that has exceeded its time limit (spec 04 §11, 02 §8).</summary>
    private EtcdException TimeoutOf(PendingProposal proposal)
    {
        if (!proposal.WasProposed)
        {
            // There was no leader to propose it to, or its turn never came. The client gets the plain deadline error.
            return new EtcdException(StatusCode.DeadlineExceeded, "context deadline exceeded");
        }

        long elected = local.State.LeaderSince;
        if (proposal.Started <= elected && _time.GetElapsedTime(proposal.Started, elected) <= 2 * local.Options.ElectionTimeout)
        {
            return EtcdErrors.TimedOutDueToLeaderFailure;
        }

        ulong leader = node.Leader;
        if (leader == 0)
        {
            return EtcdErrors.TimedOut;
        }

        TimeSpan waited = _time.GetElapsedTime(proposal.Started);
        bool WasConnected(ulong id) => local.Transport.ActiveSince(id) is { } since && _time.GetUtcNow() - since >= waited;
        if (leader == node.Id)
        {
            bool hadQuorum = node.ConfState.Voters.HasMajority(voter => voter == node.Id || WasConnected(voter));
            return hadQuorum ? EtcdErrors.TimedOut : EtcdErrors.TimedOutDueToConnectionLost;
        }

        return WasConnected(leader) ? EtcdErrors.TimedOut : EtcdErrors.TimedOutDueToConnectionLost;
    }
}
