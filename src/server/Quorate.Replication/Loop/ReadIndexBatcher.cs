using System.Buffers.Binary;
using System.Collections.Concurrent;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Loop;

/// <summary>
/// Makes reads linearizable (spec 04 §9.4). All waiting reads form a round, which shares one ReadIndex request to the leader;
/// reads that arrive before its answer form the next round. Any thread may call <see cref="Add"/>, which only adds to a
/// concurrent queue. Everything else belongs to the member loop.
/// </summary>
/// <remarks>
/// The leader's answer covers the writes that were committed before it received the request, and possibly no later ones. A read
/// may therefore use only the answer to a request that was sent after the read began. This holds because the reads of a round are
/// fixed before its first request is sent, and an answer is accepted only if it carries the id of a request of the current round.
/// A read that joined a running round, or accepted a late answer to an earlier one, could miss a write that had already been
/// acknowledged.
/// </remarks>
internal sealed class ReadIndexBatcher(RaftNode node, RequestIds ids, AppliedIndexWaiters waiters, TimeProvider time)
{
    private static readonly TimeSpan s_retry = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentQueue<PendingRead> _waiting = new();
    private readonly HashSet<ulong> _asked = [];
    private List<PendingRead> _round = [];
    private ulong _lastId;
    private long _lastAsked;

    /// <summary>
    /// This member's commit index when the current round of reads began. An assertion checks that the index in the leader's
    /// answer is not below it, since the reads could then miss a committed write.
    /// </summary>
    private ulong _committedAtStart;

    public MemberLogger? Log { get; init; }

    /// <inheritdoc cref="MemberOptions.ChecksAllInvariants"/>
    public bool ChecksAllInvariants { get; init; }

    public void Add(PendingRead read) => _waiting.Enqueue(read);

    /// <summary>Starts a request if reads are waiting and no request is pending.</summary>
    public void Start()
    {
        if (_round.Count > 0 || _waiting.IsEmpty)
        {
            return;
        }

        while (_waiting.TryDequeue(out PendingRead? read))
        {
            if (!read.IsFinished)
            {
                _round.Add(read);
            }
        }

        if (_round.Count > 0)
        {
            _committedAtStart = node.LogEntries.Committed;
            Ask();
        }
    }

    /// <summary>Repeats the request if there was no answer for a while, or at once if there is a new leader.</summary>
    public void Retry(bool now)
    {
        if (_round.Count == 0 || !(now || time.GetElapsedTime(_lastAsked) >= s_retry))
        {
            return;
        }

        if (!now)
        {
            Log?.Warn("waiting for ReadIndex response took too long, retrying", ("sent-request-id", _lastId),
                ("retry-timeout", s_retry));
        }

        Ask();
    }

    /// <summary>Handles the leader's answer: the reads now wait until its index is applied.</summary>
    public void Answer(ReadState state)
    {
        if (state.Context.Length != sizeof(ulong) || !_asked.Contains(BinaryPrimitives.ReadUInt64BigEndian(state.Context.Span)))
        {
            // The answer carries the id of no request of the current round. It may predate these reads, so they cannot use it.
            return;
        }

        Require(!ChecksAllInvariants || state.Index >= _committedAtStart,
            $"reads would wait for index {state.Index}, although {_committedAtStart} was committed before they were sent");
        List<PendingRead> done = _round;
        _round = [];
        _asked.Clear();
        long now = time.GetTimestamp();
        foreach (PendingRead read in done)
        {
            read.Confirmed = now;
        }

        // A lease renewal only needs to know whether its lease still exists. The leader can tell that from its log, so renewals
        // do not wait for a slow applier.
        if (node.Role == RaftRole.Leader && state.Index > waiters.Applied && done.Exists(read => read.IsForLeases))
        {
            HashSet<long> revoked = FindUnappliedRevocations();
            List<PendingRead> renewals = done.FindAll(read => read.IsForLeases);
            renewals.ForEach(read => read.Revoked = revoked);
            waiters.Add(0, renewals);
            done.RemoveAll(read => read.IsFinished);
        }

        waiters.Add(state.Index, done);
    }

    /// <summary>Ends each read for which <paramref name="errorOf"/> returns an error. Returns true if one timed out.</summary>
    public bool Expire(Func<PendingRead, Exception?> errorOf, List<PendingCall> finished)
    {
        bool hasTimedOut = false;
        foreach (PendingRead read in _round.Concat(_waiting))
        {
            if (!read.IsFinished && errorOf(read) is { } error && read.TryFinish(null, error))
            {
                finished.Add(read);
                hasTimedOut |= error is EtcdException { Kind: EtcdErrorKind.TimedOut };
            }
        }

        _round.RemoveAll(read => read.IsFinished);
        if (_round.Count == 0)
        {
            _asked.Clear();
        }

        return hasTimedOut;
    }

    /// <summary>
    /// Returns the leases whose revocation is committed but possibly not applied here. A follower may already have applied and
    /// acknowledged such a revocation, so these leases must not be reported as renewed. An encoded request begins with the
    /// protobuf tag of its kind, so other entries need not be parsed.
    /// </summary>
    private HashSet<long> FindUnappliedRevocations()
    {
        const byte RevokeTag = (InternalRaftRequest.LeaseRevokeFieldNumber << 3) | 2;
        HashSet<long> revoked = [];
        for (ulong index = node.LogEntries.Applied + 1; index <= node.LogEntries.Committed; index++)
        {
            ReadOnlyMemory<byte> data = node.LogEntries[index].Data;
            if (data.Span is [RevokeTag, ..] && EntryPayload.Parse(data)?.LeaseRevoke is { } revoke)
            {
                revoked.Add(revoke.ID);
            }
        }

        return revoked;
    }

    private void Ask()
    {
        ulong id = _lastId = ids.Next();
        _asked.Add(id);
        _lastAsked = time.GetTimestamp();
        var context = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(context, id);
        node.ReadIndex(context);
    }
}
