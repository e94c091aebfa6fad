using System.Buffers;
using System.Net;
using Quorate.Diagnostics.Text;
using Quorate.Mvcc.Reading;
using Quorate.Raft;
using Quorate.Server.Replication;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Peers;

/// <summary>Sends snapshots to members that lag too far behind (spec 04 §6.1).</summary>
public sealed partial class PeerTransport
{
    /// <summary>
    /// The assumed minimum speed, in bytes per second, at which a receiver syncs a database before it responds.
    /// </summary>
    private const double SlowestDisk = 10_000_000;

    public IEnumerable<string> Transfers =>
        _peers.Values.Select(peer => peer.PreCopy?.Progress).Append(Staged?.Progress).OfType<string>();

    /// <summary>Receives the database that a leader copies ahead of a snapshot; null before <see cref="Start"/>.</summary>
    internal StagedDatabase? Staged { get; private set; }

    public bool PrepareSnapshot(ulong member) => Find(member)?.PreCopy?.Prepare() ?? true;

    public void SendSnapshot(Message message, BoltReadTransaction database) =>
        Task.Run(() => SendSnapshotAsync(message, Hold(database)));

    /// <summary>Encodes a snapshot's message as it precedes the database: with its length in eight bytes.</summary>
    internal static ReadOnlyMemory<byte> EncodeWithLength(Message message)
    {
        var encoded = new ArrayBufferWriter<byte>();
        MessageStreamCodec.Write(encoded, message);
        return encoded.WrittenMemory;
    }

    private async Task SendSnapshotAsync(Message message, HeldDatabase database)
    {
        string? failure = "the peer was removed";
        long start = Time.GetTimestamp();
        (string, object?)[] what =
        [
            ("snapshot-index", message.Snapshot!.Metadata.Index), ("remote-peer-id", message.To.ToString("x")),
            ("bytes", database.Size), ("size", ByteSize.Format(database.Size)),
        ];
        Log.Info("sending database snapshot", what);
        Metrics.SnapshotsInFlight(message.To).Add(1);
        Peer? peer = Find(message.To);
        try
        {
            if (peer is not null)
            {
                HttpStatusCode status = await (peer.PreCopy is { HasBegun: true } ahead
                    ? ahead.FinishAsync(message, database) : PostSnapshotAsync(peer, message, database)).ConfigureAwait(false);
                failure = status == HttpStatusCode.NoContent ? null : $"the peer responded with {(int)status}";
            }
        }
        catch (Exception error) when (IsFailure(error) || error is Storage.StorageException)
        {
            failure = error is OperationCanceledException && !_stopped.IsCancellationRequested
                ? "the peer did not receive and store the database in time" : Describe(error);
        }
        finally
        {
            // Always report the outcome: the leader sends a follower nothing else while it waits for a snapshot.
            database.Dispose();
            if (failure is not null)
            {
                Log.Warn("failed to send database snapshot", [.. what, ("error", failure)]);
                peer?.SetInactive(failure);
                Handler.ReportUnreachable(message.To);
            }
            else
            {
                Log.Info("sent database snapshot", what);
                peer!.SetActive();
            }

            Metrics.SnapshotsInFlight(message.To).Add(-1);
            (failure is not null ? Metrics.SnapshotSendFailures(message.To) : Metrics.SnapshotsSent(message.To)).Add();
            Metrics.SnapshotSendTimes(message.To).Observe(Time.GetElapsedTime(start));
            Handler.ReportSnapshot(message.To, failure is not null);
        }
    }

    private async Task<HttpStatusCode> PostSnapshotAsync(Peer peer, Message message, HeldDatabase database)
    {
        using HttpRequestMessage request = Request(HttpMethod.Post, $"{peer.Url}/raft/snapshot");
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stopped.Token, peer.Gone);
        request.Content = new StreamedContent(async (body, cancellation) =>
        {
            await body.WriteAsync(EncodeWithLength(message), cancellation).ConfigureAwait(false);
            await WriteCopyAsync(database, body, limit, cancellation).ConfigureAwait(false);
        });
        request.Content.Headers.ContentType = new("application/octet-stream");
        using HttpResponseMessage response = await Client.SendAsync(request, limit.Token).ConfigureAwait(false);
        return response.StatusCode;
    }

    /// <summary>
    /// Writes a whole database without a pause, because receivers give up after a few silent seconds. It limits the time in which
    /// the receiver takes each part, and then the time in which it stores the file.
    /// </summary>
    internal static async Task WriteCopyAsync(HeldDatabase database, Stream body, CancellationTokenSource limit,
        CancellationToken cancellation)
    {
        foreach (byte[] part in database.ReadParts(1 << 20))
        {
            limit.CancelAfter(PreCopy.Patience);
            await body.WriteAsync(part, cancellation).ConfigureAwait(false);
        }

        limit.CancelAfter(PreCopy.Patience + TimeSpan.FromSeconds(database.Size / SlowestDisk));
    }

    private HeldDatabase Hold(BoltReadTransaction database)
    {
        const string Holder = "snapshot for a member";
        return (Handler as IMember)?.Keyspace.OldStates.Hold(database, Holder, isForPeer: true)
            ?? new HeldDatabase(database) { Holder = Holder };
    }
}
