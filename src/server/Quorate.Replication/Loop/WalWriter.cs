using System.Collections.Concurrent;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Queues;
using Quorate.Storage.Wal;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Loop;

/// <summary>
/// Writes the write-ahead log. Everything queued while the disk was busy goes into the next write, and one sync makes all of it
/// durable. Then the writer sends the messages that had to wait for the sync.
/// </summary>
/// <remarks>
/// <para>
/// An append is acknowledged to the core, and its messages are sent, only when its entries, term and vote are durable, and those
/// of all earlier appends too. This holds because appends are written in the order of the queue, and <see cref="Acknowledge"/>
/// runs after the one sync that covers them all. A failed write or sync throws, which ends the member without any
/// acknowledgement. Otherwise a leader could count a copy that a power failure erases. A new commit index alone usually needs no
/// sync, since a restarted member learns it again from the leader.
/// </para>
/// <para>
/// Log files are released for deletion only when the snapshot that replaces them is durable in all its parts: its file, its
/// record in the log, and a commit index that covers it. A restart ignores a snapshot beyond the commit index, and would then
/// need the older files.
/// </para>
/// </remarks>
internal sealed class WalWriter(WriteAheadLog log, SnapshotFiles snapshots, IPeerTransport transport, TimeProvider time,
    MemberLogger lines)
    : Worker("log-writer")
{
    private static readonly TimeSpan s_slowSync = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<object> _queue = new();
    private readonly List<Append> _appends = [];
    private readonly List<Message> _messages = [];
    private ulong _saved;
    private ulong _recorded;

    /// <summary>
    /// The index of the newest snapshot that this writer has recorded in the log; 0 before the first. While this member saves a
    /// snapshot of its own, it may receive a newer one from the leader. Its own is not recorded then, because the entries after
    /// it are missing from the log.
    /// </summary>
    private ulong _newestSnapshot;

    /// <summary>The index of the last entry or received snapshot that was written; null before the first.</summary>
    private ulong? _lastIndex;

    /// <summary>The last term and vote that were written; null before the first.</summary>
    private (ulong Term, ulong Vote)? _lastVote;

    /// <summary>
    /// Whether entries, or a term or vote that differs from <see cref="_lastVote"/>, were written since the last sync. It is
    /// tracked for an assertion.
    /// </summary>
    private bool _needsSync;

    public required Inbox Inbox { get; init; }

    /// <summary>
    /// Called on the writer's thread after each sync that a batch of appends has required, with the duration of that sync.
    /// </summary>
    public Action<TimeSpan>? Synced { get; set; }

    public required MemberMetrics Metrics { get; init; }

    public SlowDiskCheck? DiskCheck { get; init; }

    /// <summary>
    /// Queues an append. If it only raises the commit index and no message waits for it, the writer is not woken: the append is
    /// written together with the next one, or at the next tick.
    /// </summary>
    public void Enqueue(Append append)
    {
        _queue.Enqueue(append);
        bool onlyCommits = append
            is { MustSync: false, Snapshot: null, HardState: not null, Entries.Count: 0, MessagesAfter.Count: 0 };
        if (!onlyCommits)
        {
            Wake();
        }
    }

    /// <summary>
    /// Queues one of this member's own snapshots, to be recorded in the log. The snapshot's file must be durable already. Files
    /// that only older snapshots need are then released for deletion.
    /// </summary>
    public void Record(SnapshotMetadata snapshot)
    {
        _queue.Enqueue(snapshot);
        Wake();
    }

    public void WakeIfWaiting()
    {
        if (!_queue.IsEmpty)
        {
            Wake();
        }
    }

    /// <summary>Writes everything queued, syncs and closes the log. Only for a clean stop, after the loop has ended.</summary>
    public void Finish()
    {
        Work();
        log.Sync();
        log.Dispose();
    }

    /// <summary>Closes the log without writing the rest of the queue.</summary>
    public void Abandon() => log.Dispose();

    protected override void Work()
    {
        if (_queue.IsEmpty)
        {
            return;
        }

        bool mustSync = false;
        _saved = _recorded = 0;
        while (_queue.TryDequeue(out object? next))
        {
            BeginStep();
            if (next is Append append)
            {
                if (append.Snapshot is { } snapshot)
                {
                    // Write the hard state, whose commit index covers the snapshot, before the entries that follow the snapshot.
                    // If a crash left only the entries, a restart would use an older snapshot, and find a gap before them.
                    snapshots.Save(snapshot);
                    Save(snapshot.Metadata);
                    _lastIndex = snapshot.Metadata.Index;
                    Write(append.HardState, []);
                    Write(null, append.Entries);
                }
                else
                {
                    Write(append.HardState, append.Entries);
                }

                mustSync |= append.MustSync;
                _appends.Add(append);
            }
            else
            {
                var own = (SnapshotMetadata)next;
                if (own.Index > _newestSnapshot)
                {
                    Save(own);
                    _recorded = Math.Max(_recorded, own.Index);
                }
            }
        }

        if (mustSync)
        {
            Sync();
        }

        DiskCheck?.End(mustSync);
        if (_saved > 0)
        {
            // A restart uses a snapshot only if the stored commit index covers it. That commit index is durable now, so the log
            // files before the snapshot may be deleted.
            log.ReleaseTo(_saved);
        }

        if (_recorded > 0)
        {
            // Delete the database files that came with received snapshots only if they are older than the snapshot that this
            // member has just taken itself. Newer ones may belong to snapshots that the applier has not installed yet.
            snapshots.RemoveDatabasesBefore(_recorded);
        }

        Acknowledge();
    }

    private void Write(HardState? state, IReadOnlyList<Entry> entries)
    {
        long start = time.GetTimestamp(), bytes = 0;
        for (int index = 0; index < entries.Count; index++)
        {
            bytes += entries[index].Data.Length;
        }

        Track(state, entries);
        DiskCheck?.Writing(bytes, start);
        log.Append(state, entries);
        Metrics.WalWrite.Observe(time.GetElapsedTime(start));
    }

    /// <summary>Asserts that a write leaves no gap in the log, and notes whether it needs a sync.</summary>
    private void Track(HardState? state, IReadOnlyList<Entry> entries)
    {
        if (entries.Count > 0)
        {
            Require(_lastIndex is null || entries[0].Index <= _lastIndex + 1,
                $"entry {entries[0].Index} would follow {_lastIndex} in the write-ahead log");
            (_lastIndex, _needsSync) = (entries[^1].Index, true);
        }

        if (state is { } written)
        {
            _needsSync |= _lastVote is { } last && last != (written.Term, written.Vote);
            _lastVote = (written.Term, written.Vote);
        }
    }

    private void Sync()
    {
        BeginStep();
        long start = time.GetTimestamp();
        log.Sync();
        TimeSpan took = time.GetElapsedTime(start);
        _needsSync = false;
        Synced?.Invoke(took);
        Metrics.WalBytes.Set(log.Written);
        if (took > s_slowSync)
        {
            lines.Warn("slow fdatasync", ("took", took), ("expected-duration", "1s"));
        }
    }

    private void Acknowledge()
    {
        if (_appends.Count == 0)
        {
            return;
        }

        Require(!_needsSync, "entries, a term or a vote would be acknowledged before they are durable");
        foreach (Append append in _appends)
        {
            _messages.AddRange(append.MessagesAfter);
            Inbox.Post(new LoopEvent(LoopEventKind.Appended, 0, append), wake: false);
        }

        _appends.Clear();
        if (_messages.Count > 0)
        {
            transport.Send(_messages.ToArray());
            _messages.Clear();
        }

        Inbox.Wake();
    }

    private void Save(SnapshotMetadata snapshot)
    {
        DiskCheck?.Writing(0, time.GetTimestamp());
        log.SaveSnapshot(new WalSnapshot(snapshot.Index, snapshot.Term, snapshot.ConfState));
        _saved = Math.Max(_saved, snapshot.Index);
        _newestSnapshot = Math.Max(_newestSnapshot, snapshot.Index);
    }
}
