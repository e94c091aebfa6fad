using System.Net;
using Quorate.Diagnostics.Text;
using Quorate.Mvcc.Reading;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Peers;

/// <summary>Sends one snapshot to a member that lags too far behind, and reports the outcome (spec 04 §6.1).</summary>
internal sealed class SnapshotSender(PeerTransport transport, CancellationToken stopped)
{
    private MemberMetrics Metrics => transport.Metrics;

    public async Task SendAsync(Message message, BoltReadTransaction transaction)
    {
        bool isSent = false;
        try
        {
            using ReadTransactionHold database = transport.Hold(transaction);
            isSent = await TrySendAsync(message, database).ConfigureAwait(false);
        }
        finally
        {
            // Always report the outcome: the leader sends a follower nothing else while it waits for a snapshot.
            transport.Handler.ReportSnapshot(message.To, !isSent);
        }
    }

    private async Task<bool> TrySendAsync(Message message, ReadTransactionHold database)
    {
        string? failure = "the peer was removed";
        long start = transport.Time.GetTimestamp();
        (string, object?)[] what =
        [
            ("snapshot-index", message.Snapshot!.Metadata.Index), ("remote-peer-id", message.To.ToString("x")),
            ("bytes", database.Size), ("size", ByteSize.Format(database.Size)),
        ];
        transport.Log.Info("sending database snapshot", what);
        Metrics.SnapshotsInFlight(message.To).Add(1);
        Peer? peer = transport.Find(message.To);
        try
        {
            if (peer is not null)
            {
                HttpStatusCode status = await (peer.PreCopy is { HasBegun: true } ahead
                    ? ahead.FinishAsync(message, database) : PostAsync(peer, message, database)).ConfigureAwait(false);
                failure = status == HttpStatusCode.NoContent ? null : $"the peer responded with {(int)status}";
            }
        }
        catch (Exception error) when (PeerTransport.IsFailure(error) || error is Storage.StorageException)
        {
            failure = error is OperationCanceledException && !stopped.IsCancellationRequested
                ? "the peer did not receive and store the database in time" : PeerTransport.Describe(error);
        }
        finally
        {
            if (failure is not null)
            {
                transport.Log.Warn("failed to send database snapshot", [.. what, ("error", failure)]);
                peer?.SetInactive(failure);
                transport.Handler.ReportUnreachable(message.To);
            }
            else
            {
                transport.Log.Info("sent database snapshot", what);
                peer!.SetActive();
            }

            Metrics.SnapshotsInFlight(message.To).Add(-1);
            (failure is not null ? Metrics.SnapshotSendFailures(message.To) : Metrics.SnapshotsSent(message.To)).Add();
            Metrics.SnapshotSendTimes(message.To).Observe(transport.Time.GetElapsedTime(start));
        }

        return failure is null;
    }

    private async Task<HttpStatusCode> PostAsync(Peer peer, Message message, ReadTransactionHold database)
    {
        using HttpRequestMessage request = transport.Request(HttpMethod.Post, $"{peer.Url}/raft/snapshot");
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stopped, peer.Gone);
        request.Content = new StreamedContent(async (body, cancellation) =>
        {
            await body.WriteAsync(PeerTransport.EncodeWithLength(message), cancellation).ConfigureAwait(false);
            peer.PostedSnapshotBytes = 0;
            await PeerTransport.WriteCopyAsync(database, body, limit, cancellation, size => peer.PostedSnapshotBytes += size)
                .ConfigureAwait(false);
        });
        request.Content.Headers.ContentType = new("application/octet-stream");
        using HttpResponseMessage response = await transport.Client.SendAsync(request, limit.Token).ConfigureAwait(false);
        return response.StatusCode;
    }
}
