using System.Buffers.Binary;
using System.IO.Hashing;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Verification;

namespace Quorate.Raft.Tests.Network;

/// <summary>
/// Hosts one <see cref="RaftNode"/> with a disk that can be slow, a state machine that hashes the applied entries, and a callback
/// for outgoing messages.
/// </summary>
internal sealed class TestNode
{
    private readonly Func<RaftOptions> _options;
    private readonly Queue<Append> _writing = [];

    /// <summary>The entries to apply and the snapshots to install, in order.</summary>
    private readonly Queue<(Entry Entry, Snapshot? Snapshot)> _applying = [];

    public TestNode(ulong id, Func<RaftOptions> options, TestDisk disk)
    {
        Id = id;
        _options = options;
        Disk = disk;
        Start();
    }

    public ulong Id { get; }

    public RaftNode Raft { get; private set; } = null!;

    public TestDisk Disk { get; }

    public bool IsUp { get; private set; }

    /// <summary>If true, disk writes stay pending until <see cref="Persist"/> is called.</summary>
    public bool SlowDisk { get; set; }

    /// <summary>If true, committed entries stay pending until <see cref="Apply"/> is called.</summary>
    public bool SlowApply { get; set; }

    /// <summary>If true, configuration changes that would leave no voter are skipped, as in a real member.</summary>
    public bool RefusesImpossibleChanges { get; init; }

    /// <summary>If true, the node cannot provide a snapshot for a follower.</summary>
    public bool NoSnapshot { get; set; }

    public int Writing => _writing.Count;

    public int Applying => _applying.Count;

    public ulong Applied { get; private set; }

    public ulong Hash { get; private set; }

    public Action<TestNode, Message> Send { get; set; } = (_, _) => { };

    public Action<TestNode, Append> OnWrite { get; set; } = (_, _) => { };

    public Action<TestNode, Entry> OnApply { get; set; } = (_, _) => { };

    public Action<TestNode, Snapshot> OnInstall { get; set; } = (_, _) => { };

    public Action<TestNode, ReadState> OnRead { get; set; } = (_, _) => { };

    public void Start()
    {
        SnapshotMetadata snapshot = Disk.Snapshot.Metadata;
        _writing.Clear();
        _applying.Clear();
        var log = new RaftLog(snapshot.Index, snapshot.Term, Disk.Entries);
        Raft = new RaftNode(_options(), Disk.HardState, log, snapshot.ConfState)
        {
            // Always take a new snapshot to send, because an older one may be from before the receiver joined the cluster.
            SnapshotSource = () => NoSnapshot || Applied == 0 ? null : TakeSnapshot(),
        };
        Install(Disk.Snapshot);
        IsUp = true;
    }

    public void Crash() => IsUp = false;

    /// <summary>Processes all pending work of the Raft node, except what a slow disk or a slow applier delays.</summary>
    public void Work()
    {
        DoWaiting();
        while (IsUp && Raft.HasReady)
        {
            Ready ready = Raft.DequeueReady();
            SendAll(ready.Messages);
            foreach (ReadState read in ready.ReadStates)
            {
                OnRead(this, read);
            }

            if (ready.Append is { } append)
            {
                OnWrite(this, append);
                _writing.Enqueue(append);
            }

            foreach (Entry entry in ready.Committed)
            {
                _applying.Enqueue((entry, null));
            }

            DoWaiting();
        }
    }

    private void DoWaiting()
    {
        while (IsUp && !SlowDisk && _writing.Count > 0)
        {
            Persist();
        }

        ApplyWaiting();
    }

    private void ApplyWaiting()
    {
        while (IsUp && !SlowApply && _applying.Count > 0)
        {
            Apply();
        }
    }

    /// <summary>Completes the oldest pending disk write.</summary>
    public void Persist()
    {
        Append append = _writing.Dequeue();
        Disk.Write(append);
        Raft.Appended(append);
        if (append.Snapshot is { } snapshot)
        {
            _applying.Enqueue((default, snapshot));
            ApplyWaiting();
        }

        SendAll(append.MessagesAfter);
    }

    public void Apply()
    {
        (Entry entry, Snapshot? snapshot) = _applying.Dequeue();
        if (snapshot is not null)
        {
            Install(snapshot);
            OnInstall(this, snapshot);
            Raft.Applied(snapshot.Metadata.Index);
            return;
        }

        Assert.Equal(Applied + 1, entry.Index);
        Applied = entry.Index;
        Hash = Chain(Hash, entry);
        Invariant.Require(entry.Type != EntryType.ConfChangeV2, "a member stops at a ConfChangeV2");
        if (entry.Type == EntryType.ConfChange)
        {
            ApplyChange(RaftWire.DecodeConfChange(entry.Data));
        }

        OnApply(this, entry);
        Raft.Applied(entry.Index);
    }

    /// <summary>Takes a snapshot of the state machine, and compacts the log up to an index.</summary>
    public void Compact(ulong keepFrom)
    {
        // Do not compact while a snapshot from the leader is still being written, or while the commit index on disk is below the
        // applied index. Otherwise a restart would find a commit index below the snapshot's index.
        if (Raft.LogEntries.TermAt(Applied) is not { } term || Disk.TermAt(Applied) != term
            || Applied <= Disk.Snapshot.Metadata.Index || Disk.HardState.Commit < Applied)
        {
            return;
        }

        Disk.Compact(TakeSnapshot());
        Raft.LogEntries.Compact(Math.Min(keepFrom, Applied));
    }

    private void ApplyChange(ConfChange change)
    {
        try
        {
            // Try the change on a copy of the Raft configuration, and skip the change if no voter would remain.
            if (RefusesImpossibleChanges)
            {
                Configuration.From(Raft.ConfState).Apply(change);
            }
        }
        catch (RaftFatalException)
        {
            return;
        }

        Raft.ApplyConfChange(change);
    }

    private Snapshot TakeSnapshot()
    {
        var data = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(data, Hash);
        return new Snapshot(new SnapshotMetadata(Applied, Raft.LogEntries.TermAt(Applied)!.Value, Raft.ConfState), data);
    }

    public static ulong Chain(ulong hash, Entry entry)
    {
        byte[] bytes = [.. BitConverter.GetBytes(hash), .. RaftWire.Encode(entry)];
        return XxHash3.HashToUInt64(bytes);
    }

    private void Install(Snapshot snapshot)
    {
        Applied = snapshot.Metadata.Index;
        Hash = snapshot.Data.Length == sizeof(ulong) ? BinaryPrimitives.ReadUInt64LittleEndian(snapshot.Data.Span) : 0;
    }

    private void SendAll(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            // Encode and decode each message, as the transport between processes does.
            Send(this, RaftWire.DecodeMessage(RaftWire.Encode(message)));
        }
    }
}
