using System.Buffers.Binary;
using System.Collections.Concurrent;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Loop;

/// <summary>
/// Makes reads linearizable (spec 04 §9.4). All waiting reads share one ReadIndex request to the leader; reads that arrive before
/// its answer share the next one. Any thread may call <see cref="Add"/>, which only adds to a concurrent queue. Everything else
/// belongs to the member loop.
/// </summary>
internal sealed class ReadIndexBatcher(RaftNode node, RequestIds ids, AppliedWaiters waiters, TimeProvider time)
{
    private static readonly TimeSpan s_retry = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentQueue<PendingRead> _waiting = new();
    private readonly HashSet<ulong> _asked = [];
    private List<PendingRead> _round = [];
    private ulong _lastId;
    private long _lastAsked;

    public MemberLog? Log { get; init; }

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
            // The answer belongs to an earlier round.
            return;
        }

        List<PendingRead> done = _round;
        _round = [];
        _asked.Clear();
        long now = time.GetTimestamp();
        foreach (PendingRead read in done)
        {
            read.Confirmed = now;
        }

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

    /// <summary>Another member may have acknowledged these already. A request begins with the tag of its kind.</summary>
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
