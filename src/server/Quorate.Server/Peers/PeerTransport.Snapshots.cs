using System.Buffers;
using Quorate.Mvcc.Reading;
using Quorate.Raft.Messages;
using Quorate.Replication.Running;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Peers;

/// <summary>Sends snapshots to members that lag too far behind (spec 04 §6.1).</summary>
internal sealed partial class PeerTransport
{
    /// <summary>
    /// The assumed minimum speed, in bytes per second, at which a receiver syncs a database before it responds.
    /// </summary>
    private const double SlowestDisk = 10_000_000;

    public IEnumerable<string> Transfers =>
        _peers.Values.Select(peer => peer.PreCopy?.Progress).Append(Staged?.Progress).OfType<string>();

    /// <summary>Receives the database that a leader copies ahead of a snapshot; null before <see cref="Start"/>.</summary>
    internal SnapshotPreCopyReceiver? Staged { get; private set; }

    public long CopiedBytes(ulong member) =>
        Find(member) is { } peer ? Math.Max(peer.PreCopy?.CopiedBytes ?? 0, peer.PostedSnapshotBytes) : 0;

    public bool PrepareSnapshot(ulong member) => Find(member)?.PreCopy?.Prepare() ?? true;

    public void SendSnapshot(Message message, BoltReadTransaction database) =>
        Supervisor.Observe("snapshot", Task.Run(() => new SnapshotSender(this, _stopped.Token).SendAsync(message, database)));

    /// <summary>Encodes a snapshot's message as it precedes the database: with its length in eight bytes.</summary>
    internal static ReadOnlyMemory<byte> EncodeWithLength(Message message)
    {
        var encoded = new ArrayBufferWriter<byte>();
        MessageStreamCodec.Write(encoded, message);
        return encoded.WrittenMemory;
    }

    /// <summary>
    /// Writes a whole database without a pause, because a receiver gives up after a few seconds of silence. There is no limit on
    /// the total time. Instead, one limit applies to each part that is sent, and a last one to the receiver's sync of the file.
    /// </summary>
    /// <param name="written">Called with the size of each part that the connection has taken.</param>
    internal static async Task WriteCopyAsync(ReadTransactionHold database, Stream body, CancellationTokenSource limit,
        CancellationToken cancellation, Action<int>? written = null)
    {
        foreach (byte[] part in database.ReadParts(1 << 20))
        {
            limit.CancelAfter(PreCopy.Patience);
            await body.WriteAsync(part, cancellation).ConfigureAwait(false);
            written?.Invoke(part.Length);
        }

        limit.CancelAfter(PreCopy.Patience + TimeSpan.FromSeconds(database.Size / SlowestDisk));
    }

    internal ReadTransactionHold Hold(BoltReadTransaction database)
    {
        const string Holder = "snapshot for a member";
        return (Handler as Member)?.Keyspace.OldStates.Hold(database, Holder, isForPeer: true)
            ?? new ReadTransactionHold(database) { Holder = Holder };
    }
}
