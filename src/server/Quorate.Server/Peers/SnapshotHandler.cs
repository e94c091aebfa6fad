using System.Buffers.Binary;
using System.Diagnostics;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Storage.Wal;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>
/// Handles the HTTP requests with which a leader sends this member a snapshot, and those with which a member that has lost its
/// database asks for a copy (spec 04 §6).
/// </summary>
internal sealed class SnapshotHandler(Member member, IPeerHandler handler, PeerTransport transport, SenderClusterCheck senders)
{
    private const string UnknownCopy = "this member does not have the earlier pages of the database";

    private int _isReceivingSnapshot;

    public async Task PostSnapshotAsync(HttpContext context)
    {
        if (!await senders.IsCompatibleAsync(context))
        {
            return;
        }

        senders.RegisterRemote(context);
        if (Interlocked.Exchange(ref _isReceivingSnapshot, 1) != 0)
        {
            // Store only one snapshot at a time. If the disk hangs, the leader tries again and again, and each attempt would
            // block another thread and need the space for another database.
            await ErrorAsync(context, 503, "another database snapshot is being stored");
            return;
        }

        try
        {
            await (context.Request.Path == PeerEndpoints.PagesPath ? ReceivePagesAsync(context) : ReceiveSnapshotAsync(context));
        }
        finally
        {
            Volatile.Write(ref _isReceivingSnapshot, 0);
        }
    }

    private async Task ReceiveSnapshotAsync(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = null;
        }

        Message message;
        try
        {
            message = await ReadSnapshotMessageAsync(context.Request.Body, context.RequestAborted);
        }
        catch (Exception error) when (error is FormatException or EndOfStreamException)
        {
            string reason = error is EndOfStreamException ? "unexpected EOF" : error.Message;
            await ErrorAsync(context, 400, $"failed to decode raft message ({reason})");
            return;
        }

        if (message.Type != MessageType.Snap || message.Snapshot is null)
        {
            await ErrorAsync(context, 400, "wrong raft message type");
            return;
        }

        if (context.Request.Path != PeerEndpoints.FinishPath && !await HasRoomAsync(context, first: null))
        {
            return;
        }

        MemberMetrics metrics = transport.Metrics;
        long start = Stopwatch.GetTimestamp();
        (string, object?)[] what =
        [
            transport.Log.Local, ("remote-snapshot-sender-id", message.From.ToString("x")),
            ("incoming-snapshot-index", message.Snapshot.Metadata.Index)
        ];
        transport.Log.Info("receiving database snapshot", what);
        bool isSaved = false;
        metrics.SnapshotsArriving(message.From).Add(1);
        try
        {
            await SaveDatabaseAsync(context, message.Snapshot.Metadata.Index);
            isSaved = true;
            transport.Staged?.Space.End(null);
            metrics.SnapshotReceiveTimes(message.From).ObserveSince(start);
            metrics.ReceivedDatabaseSave.ObserveSince(start);
            transport.Log.Info("received and saved database snapshot",
                [.. what, ("download-took", Stopwatch.GetElapsedTime(start))]);
        }
        catch (Exception error) when (error is IOException or FormatException)
        {
            transport.Staged?.Space.End(error);
            await ErrorAsync(context, 500, $"failed to save KV snapshot ({error.Message})");
            return;
        }
        finally
        {
            metrics.SnapshotsArriving(message.From).Add(-1);
            (isSaved ? metrics.SnapshotsReceived(message.From) : metrics.SnapshotReceiveFailures(message.From)).Add();
        }

        // The database is now stored durably, so the snapshot may be passed to Raft, unless it is addressed to another member or
        // comes from a removed one.
        if (!transport.MayReceive(message))
        {
            await ErrorAsync(context, 500, "failed to process raft message (mismatch or removed member)");
            return;
        }

        handler.Receive(message);
        context.Response.StatusCode = 204;
    }

    /// <summary>
    /// Reads the message in front of a database, which follows its length in eight bytes. Throws a <see cref="FormatException"/>
    /// if it is malformed.
    /// </summary>
    public static async Task<Message> ReadSnapshotMessageAsync(Stream body, CancellationToken cancellation)
    {
        var length = new byte[sizeof(ulong)];
        await body.ReadExactlyAsync(length, cancellation);
        ulong size = BinaryPrimitives.ReadUInt64BigEndian(length);
        if (size > MaxMessage)
        {
            throw new FormatException("rafthttp: error limit exceeded");
        }

        // Read it in pieces, so that a false length does not allocate memory.
        var message = new MemoryStream();
        var piece = new byte[Math.Min(size, 64 * 1024)];
        while (message.Length < (long)size)
        {
            Memory<byte> next = piece.AsMemory(0, (int)Math.Min(piece.Length, (long)size - message.Length));
            await body.ReadExactlyAsync(next, cancellation);
            message.Write(next.Span);
        }

        return RaftWire.DecodeMessage(message.ToArray());
    }

    private async Task SaveDatabaseAsync(HttpContext context, ulong index)
    {
        if (context.Request.Path == PeerEndpoints.FinishPath)
        {
            if (!await StagePagesAsync(context, index))
            {
                throw new IOException(UnknownCopy);
            }

            return;
        }

        using var database = new IncomingDatabase(member.Options.Files, handler.SnapshotDirectory,
            $"tmp{RandomNumberGenerator.GetInt32(int.MaxValue)}");
        await DatabaseReceiver.StoreAsync(context.Request.Body, database.File, context.RequestAborted,
            transport.Metrics.ReceivedDatabaseSync.ObserveSince);
        database.Complete(index);
    }

    private async Task ReceivePagesAsync(HttpContext context)
    {
        try
        {
            if (IsForThisMember(context) && PartOf(context) is { Number: 0 } first && !await HasRoomAsync(context, first))
            {
                return;
            }

            if (await StagePagesAsync(context, index: null))
            {
                context.Response.StatusCode = 204;
            }
            else
            {
                await ErrorAsync(context, 409, UnknownCopy);
            }
        }
        catch (Exception error) when (error is IOException or FormatException)
        {
            transport.Staged?.Space.End(error);
            transport.Log.Warn("failed to receive a part of the database", ("error", error.Message));
            await ErrorAsync(context, error is FormatException ? 400 : 500, error.Message);
        }
    }

    private async Task<bool> StagePagesAsync(HttpContext context, ulong? index) =>
        IsForThisMember(context) && transport.Staged is { } staged
        && await staged.StoreAsync(SenderOf(context), PartOf(context), context.Request.Body, index, context.RequestAborted);

    private bool IsForThisMember(HttpContext context) =>
        context.Request.Headers[PeerHeaders.RaftTo] == member.Id.ToString("x") && !handler.IsRemoved(SenderOf(context));

    private static SnapshotPreCopyHeader PartOf(HttpContext context) =>
        SnapshotPreCopyHeader.Parse(context.Request.Headers[SnapshotPreCopyHeader.Header].ToString());

    /// <summary>Responds with the reason and returns false if a new database does not fit on the disk.</summary>
    /// <param name="first">The first request of a copy in parts; null for a database in one piece.</param>
    private async Task<bool> HasRoomAsync(HttpContext context, SnapshotPreCopyHeader? first)
    {
        if (transport.Staged?.FindLackOfRoom(first) is not { } reason)
        {
            return true;
        }

        transport.Log.Warn("refused a database snapshot", ("error", reason));
        await ErrorAsync(context, StatusCodes.Status507InsufficientStorage, reason);
        return false;
    }

    /// <summary>
    /// Sends a copy of the database to a member that has lost its own. The response contains no data: the copy goes only to the
    /// peer URLs that the cluster has stored for the member.
    /// </summary>
    public async Task SendDatabaseAsync(HttpContext context)
    {
        senders.SetClusterId(context);
        string token = context.Request.Headers[PeerHeaders.DatabaseToken].ToString();
        if (context.Request.Headers[PeerHeaders.ClusterId] != transport.Identity.ClusterId.ToString("x"))
        {
            await ErrorAsync(context, 412, "cluster ID mismatch");
        }
        else if (token.Length == 0 || SenderOf(context) is var id && (id == member.Id || !member.Cluster.Members.ContainsKey(id)))
        {
            await ErrorAsync(context, 404, "member not found");
        }
        else if (member.Divergence.Reason is not null)
        {
            await ErrorAsync(context, 503, "this member has diverged from its cluster");
        }
        else
        {
            ClusterMember target = member.Cluster.Members[SenderOf(context)];
            bool takesPages = context.Request.Headers.ContainsKey(DatabaseReceiver.PagesHeader);
            transport.Supervisor.Observe("snapshot", Task.Run(() => transport.SendCopyAsync(target, token, member, takesPages)));
            context.Response.StatusCode = 202;
        }
    }
}
