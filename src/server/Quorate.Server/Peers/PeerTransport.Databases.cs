using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Quorate.Mvcc.Reading;
using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Storage;
using Quorate.Storage.Files;

namespace Quorate.Server.Peers;

/// <summary>
/// Sends databases to members whose own is damaged. Like a snapshot, a copy only goes to the URLs that the cluster has stored for
/// the member, so that a request alone gives nobody the data.
/// </summary>
internal sealed partial class PeerTransport
{
    /// <summary>How long a peer may take to answer a request for its database, or to accept the delivery of one.</summary>
    private static readonly TimeSpan s_answerTime = TimeSpan.FromSeconds(3);

    /// <summary>How long a member may take to start sending its database.</summary>
    private static readonly TimeSpan s_beginTime = TimeSpan.FromSeconds(10);

    private readonly DatabaseReceiver _receiver = new();
    private readonly ConcurrentDictionary<ulong, CancellationTokenSource> _copies = new();

    /// <summary>
    /// Handles a request that contains the database which this member has requested during its start. Returns false for any other
    /// request.
    /// </summary>
    internal Task<bool> TryReceiveDatabaseAsync(HttpContext context) => _receiver.TryHandleAsync(context);

    public async Task<bool> RequestDatabaseAsync(string peerUrl, ulong clusterId, ulong memberId, IFile target,
        CancellationToken cancellation)
    {
        try
        {
            string token = RandomNumberGenerator.GetHexString(32);
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            Task<bool> received = _receiver.ReceiveAsync(token, s_beginTime, target, waiting.Token);
            using var request = new HttpRequestMessage(HttpMethod.Post,
                Sockets.ToHttp(peerUrl) + PeerEndpoints.DatabaseRequestPath);
            request.Headers.TryAddWithoutValidation(PeerHeaders.ClusterId, clusterId.ToString("x"));
            request.Headers.TryAddWithoutValidation(PeerHeaders.ServerFrom, memberId.ToString("x"));
            request.Headers.TryAddWithoutValidation(PeerHeaders.DatabaseToken, token);
            request.Headers.Add(DatabaseReceiver.PagesHeader, "1");
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(s_answerTime);
            try
            {
                using HttpResponseMessage response = await Client.SendAsync(request, limit.Token).ConfigureAwait(false);
                return response.StatusCode == HttpStatusCode.Accepted && await received.ConfigureAwait(false);
            }
            finally
            {
                // Wait until the receiver has ended, because the caller uses the file afterwards.
                await waiting.CancelAsync().ConfigureAwait(false);
                await received.ConfigureAwait(false);
            }
        }
        catch (Exception error) when (IsFailure(error))
        {
            cancellation.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>
    /// Sends a copy of this member's database to a member that has requested it, at the peer URLs that the cluster has stored for
    /// it.
    /// </summary>
    internal async Task SendCopyAsync(ClusterMember target, string token, Member member, bool takesPages)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stopped.Token);
        CancellationTokenSource? before = null;
        _copies.AddOrUpdate(target.Id, limit, (_, known) =>
        {
            before = known;
            return limit;
        });
        try
        {
            // If a copy to this member is still running, cancel it: its new request has replaced that copy's token.
            before?.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The previous transfer has just ended.
        }

        (string, object?)[] what = [Log.Local, ("remote-peer-id", target.HexId)];
        Log.Info("sending the database to a member that lost its own", what);
        string failure = "the member has no peer URL";
        try
        {
            foreach (string url in target.PeerUrls)
            {
                using HttpRequestMessage request = Request(HttpMethod.Post, Sockets.ToHttp(url) + PeerEndpoints.DatabasePath);
                request.Headers.TryAddWithoutValidation(PeerHeaders.DatabaseToken, token);
                if (takesPages)
                {
                    request.Headers.Add(DatabaseReceiver.PagesHeader, "1");
                }

                // Ask for permission first: a member that has not requested the database refuses before anything is copied.
                request.Headers.ExpectContinue = true;
                request.Content = new StreamedContent(async (body, cancellation) =>
                {
                    limit.CancelAfter(s_beginTime);
                    using ReadTransactionHold database = Hold(await member.SnapshotAsync(cancellation).ConfigureAwait(false));
                    if (!takesPages)
                    {
                        await WriteCopyAsync(database, body, limit, cancellation).ConfigureAwait(false);
                        return;
                    }

                    // Taking the snapshot has committed all applied entries to the database. The receiver accepts any later state
                    // as well, so the read transaction can end, and the pages are copied while writes continue.
                    database.Dispose();
                    await PreCopy.WriteAllAsync(member.Backend, Hold, part =>
                    {
                        limit.CancelAfter(PreCopy.Patience);
                        return body.WriteAsync(part, cancellation);
                    }).ConfigureAwait(false);
                });
                limit.CancelAfter(s_answerTime);
                try
                {
                    using HttpResponseMessage response = await Client.SendAsync(request, limit.Token).ConfigureAwait(false);
                    if (response.StatusCode == HttpStatusCode.NoContent)
                    {
                        Log.Info("sent the database to a member that lost its own", what);
                        return;
                    }

                    failure = $"the member responded with {(int)response.StatusCode}";
                }
                catch (Exception error) when (IsFailure(error) || error is StorageException or TimeoutException)
                {
                    failure = Describe(error);
                }
            }

            Log.Warn("failed to send the database to a member that lost its own", [.. what, ("error", failure)]);
        }
        finally
        {
            _copies.TryRemove(new KeyValuePair<ulong, CancellationTokenSource>(target.Id, limit));
        }
    }
}
