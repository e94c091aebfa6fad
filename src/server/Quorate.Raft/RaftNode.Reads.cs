using System.Buffers.Binary;
using Quorate.Raft.Messages;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>
/// Linearizable reads without a log entry (Ongaro's thesis §6.4; spec 08 §13). The leader counts the reads of its term and sends
/// the count with each round of heartbeats. A member that echoes the count confirms all reads up to it. Counts grow from round to
/// round, so a late echo of an earlier round cannot confirm a later read (spec 08, bug B-20).
/// </summary>
/// <remarks>
/// The index that a read receives must cover every entry that was committed before the read began. The leader's commit index
/// covers those of earlier terms once it has committed an entry of its own term, so reads are postponed until then. It cannot
/// cover entries that a later leader has committed. But a later leader needs the votes of a majority, and a member that has voted
/// in a later term never again answers in this one. So if a majority answers in this term after the read has begun, no later
/// leader existed when it began. Without that confirmation, a leader that is cut off would serve old values while its successor
/// accepts writes. The argument uses no clocks.
/// </remarks>
internal sealed partial class RaftNode
{
    private readonly Queue<Message> _postponedReads = [];
    private readonly Queue<(Message Request, ulong Index)> _pendingReads = [];
    private readonly Dictionary<ulong, ulong> _readAcknowledgements = [];
    private ulong _confirmedReads;

    private void ResetReads()
    {
        _postponedReads.Clear();
        _pendingReads.Clear();
        _readAcknowledgements.Clear();
        _confirmedReads = 0;
    }

    private void ForwardReadIndex(Message request)
    {
        if (_leader == 0)
        {
            Log($"{Id:x} no leader at term {_term}; dropping index reading msg");
            return;
        }

        // For a read of its own, a follower names its term in a field that etcd ignores there, which may save the leader a round
        // of heartbeats (see IsConfirmedOnArrival). It cannot vouch for the term of a member whose request it only forwards.
        bool confirms = request.From == 0;
        Send(new Message
        {
            Type = MessageType.ReadIndex,
            To = _leader,
            From = request.From,
            Entries = request.Entries,
            LogTerm = confirms ? _term : 0,
            Commit = confirms ? _log.Committed : 0,
        });
    }

    private void HandleReadIndex(Message message)
    {
        if (message.Entries.Count != 1)
        {
            return;
        }

        if (!_log.Matches(_log.Committed, _term))
        {
            // Until an entry of its own term is committed, a new leader does not know the cluster's commit index.
            _postponedReads.Enqueue(message);
            return;
        }

        StartRead(message);
    }

    private void ReleasePostponedReads()
    {
        while (_postponedReads.TryDequeue(out Message? request))
        {
            StartRead(request);
        }
    }

    private void StartRead(Message request)
    {
        if (IsConfirmedOnArrival(request))
        {
            AnswerRead(request, _log.Committed);
            if (request.LogTerm != 0 && request.Commit < _log.Committed && request.From != Id
                && _progress.TryGetValue(request.From, out Progress? behind))
            {
                // The follower has sent its commit index, which is below the index of the read. Tell it the new one now: if the
                // append that carried it was lost, the read would wait for the next periodic heartbeat.
                SendHeartbeat(request.From, behind, ReadContext());
            }

            return;
        }

        _pendingReads.Enqueue((request, _log.Committed));
        ReadOnlyMemory<byte> context = ReadContext();
        foreach ((ulong member, Progress progress) in _others)
        {
            // A learner's response confirms nothing. It needs a heartbeat only if its own read would wait for the commit index.
            if (!progress.IsLearner || (member == request.From && request.Commit < _log.Committed))
            {
                SendHeartbeat(member, progress, context);
            }
        }
    }

    /// <summary>
    /// Whether a read needs no round of heartbeats, because this leader, alone or with the follower that asks, already forms a
    /// quorum. A read is safe once each member of a quorum has been in this term at some moment after the read began, since no
    /// later leader can then have been elected before the read. The leader is in this term now. A follower that names this term
    /// in its request was in it when it sent the request.
    /// </summary>
    private bool IsConfirmedOnArrival(Message request)
    {
        ulong witness = request.LogTerm == _term ? request.From : Id;
        return _configuration.Voters.CommittedIndex(id => id == Id || id == witness ? 1UL : 0) == 1;
    }

    private ReadOnlyMemory<byte> ReadContext()
    {
        if (_pendingReads.Count == 0)
        {
            return default;
        }

        var context = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(context, _confirmedReads + (ulong)_pendingReads.Count);
        return context;
    }

    private void AcknowledgeReads(Message message)
    {
        if (message.Context.Length < sizeof(ulong) || _pendingReads.Count == 0)
        {
            return;
        }

        ulong asked = _confirmedReads + (ulong)_pendingReads.Count;
        ulong number = BinaryPrimitives.ReadUInt64LittleEndian(message.Context.Span);
        if (number > asked || number <= _readAcknowledgements.GetValueOrDefault(message.From))
        {
            return;
        }

        _readAcknowledgements[message.From] = number;
        ConfirmReads();
    }

    /// <summary>Answers all reads that a quorum has confirmed.</summary>
    private void ConfirmReads()
    {
        if (_pendingReads.Count == 0)
        {
            return;
        }

        ulong asked = _confirmedReads + (ulong)_pendingReads.Count;
        ulong confirmed = _configuration.Voters.CommittedIndex(
            id => id == Id ? asked : _readAcknowledgements.GetValueOrDefault(id));
        while (_confirmedReads < confirmed && _pendingReads.TryDequeue(out (Message Request, ulong Index) read))
        {
            _confirmedReads++;
            AnswerRead(read.Request, read.Index);
        }
    }

    private void AnswerRead(Message request, ulong index)
    {
        if (request.From == 0 || request.From == Id)
        {
            _readStates.Add(new ReadState(index, request.Entries[0].Data));
            return;
        }

        Send(new Message { Type = MessageType.ReadIndexResp, To = request.From, Index = index, Entries = request.Entries });
    }
}
