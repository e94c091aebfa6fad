using System.Collections.Concurrent;
using Quorate.Raft;
using Quorate.Replication.Queues;
using Quorate.Server.Operations;
using Quorate.Server.Replication;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Loop;

/// <summary>
/// Writes the write-ahead log. Everything queued while the disk was busy goes into the next write, and one sync makes all of it
/// durable. Then the writer sends the messages that had to wait for the sync.
/// </summary>
internal sealed class WalWriter(WriteAheadLog log, SnapshotFiles snapshots, IPeerTransport transport, TimeProvider time,
    MemberLog lines)
    : Worker("log-writer")
{
    private static readonly TimeSpan s_slowSync = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<object> _queue = new();
    private readonly List<Append> _appends = [];
    private readonly List<Message> _messages = [];
    private ulong _saved;
    private ulong _recorded;

    /// <summary>
    /// Index of the newest snapshot in the log. While this member saves a snapshot of its own, it may receive a newer one from
    /// the leader. Its own is not recorded then, because the entries after it are missing from the log.
    /// </summary>
    private ulong _newestSnapshot;

    public required Inbox Inbox { get; init; }

    /// <summary>Called on the writer's thread after each sync, with its duration.</summary>
    public Action<TimeSpan>? Synced { get; set; }

    public required MemberMetrics Metrics { get; init; }

    public SlowDiskCheck? DiskCheck { get; init; }

    /// <summary>
    /// Queues an append. If it only raises the commit index, no message waits for it, and it is written with the next one or at
    /// the next tick.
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
    /// Queues a snapshot to be recorded whose file is durable. Files that only older snapshots need are deleted.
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
                    // Write the commit index before the entries that follow the snapshot. Without it, a restart would use an
                    // older snapshot, and entries would be missing between that one and these.
                    snapshots.Save(snapshot);
                    Save(snapshot.Metadata);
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
            // Only now is the commit index durable that the snapshot needs: older log files may go.
            log.ReleaseTo(_saved);
        }

        if (_recorded > 0)
        {
            // The applier still needs the databases of received snapshots that it has not installed.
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

        DiskCheck?.Writing(bytes, start);
        log.Append(state, entries);
        Metrics.WalWrite.Observe(time.GetElapsedTime(start));
    }

    private void Sync()
    {
        BeginStep();
        long start = time.GetTimestamp();
        log.Sync();
        TimeSpan took = time.GetElapsedTime(start);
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
