using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Server.Peers;

/// <summary>
/// Receives databases from other members. The total time of a transfer is not limited, because it grows with the database. A
/// transfer fails only if no data arrives for too long.
/// </summary>
internal sealed class DatabaseReceiver
{
    /// <summary>
    /// In a request for a database, this header says that the requester accepts it as the page records of an
    /// <see cref="IncrementalCopy"/>. In the request that delivers the database, it says that the body has this format, and is
    /// not the plain file.
    /// </summary>
    public const string PagesHeader = "X-Quorate-Pages";

    /// <summary>
    /// The file is synced after this many bytes, so that little is left for the last sync, for which the sender waits.
    /// </summary>
    private const long SyncedAtOnce = 64L * 1024 * 1024;

    /// <summary>
    /// The transfer of a requested database fails if no data arrives for this long. That includes the time before the first byte,
    /// in which the sender commits its applied entries to its database.
    /// </summary>
    private static readonly TimeSpan s_idleTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private string? _token;
    private TaskCompletionSource<Arrival>? _arrival;

    /// <summary>
    /// Stores the body in a file and syncs it. Throws an <see cref="IOException"/> if the sender stops sending or disconnects.
    /// </summary>
    /// <param name="synced">Called after the last sync, with the timestamp at which it began.</param>
    public static async Task StoreAsync(Stream body, IFile target, CancellationToken cancellation, Action<long>? synced = null)
    {
        var part = new byte[1 << 20];
        long length = 0, durable = 0;
        for (int count; (count = await body.ReadAsync(part, cancellation).ConfigureAwait(false)) > 0; length += count)
        {
            target.Write(length, part.AsSpan(0, count));
            if (length - durable >= SyncedAtOnce)
            {
                target.Sync();
                durable = length;
            }
        }

        long start = Stopwatch.GetTimestamp();
        target.Sync();
        synced?.Invoke(start);
    }

    /// <summary>
    /// Waits for the request that delivers a database with this token, and stores the database in <paramref name="target"/>.
    /// Returns false if no transfer begins within <paramref name="patience"/>, or if it breaks off, is empty or malformed, or
    /// cannot be stored.
    /// </summary>
    public async Task<bool> ReceiveAsync(string token, TimeSpan patience, IFile target, CancellationToken cancellation)
    {
        var arrival = new TaskCompletionSource<Arrival>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            (_token, _arrival) = (token, arrival);
        }

        Arrival arrived;
        try
        {
            arrived = await arrival.Task.WaitAsync(patience, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is TimeoutException or OperationCanceledException)
        {
            // A transfer may have begun at the last moment. Withdraw the token, so that no later one matches. TrySetCanceled then
            // races with TrySetResult in TryHandleAsync: if that has won, the transfer was accepted, and must be handled below.
            lock (_lock)
            {
                _token = _token == token ? null : _token;
            }

            arrival.TrySetCanceled(CancellationToken.None);
            if (!arrival.Task.IsCompletedSuccessfully)
            {
                return false;
            }

            arrived = await arrival.Task.ConfigureAwait(false);
        }

        bool isWhole = false;
        try
        {
            await (arrived.HasPages ? IncrementalCopy.StoreAsync(arrived.Body, target, SnapshotPreCopyReceiver.MaxSize,
                cancellation)
                : StoreAsync(arrived.Body, target, cancellation)).ConfigureAwait(false);
            isWhole = target.Length > 0;
        }
        catch (Exception error) when ((PeerTransport.IsFailure(error) || error is StorageException or FormatException)
            && !cancellation.IsCancellationRequested)
        {
            // This transfer has failed. The result is false, so the caller asks the next member for its database.
        }
        finally
        {
            arrived.Done.TrySetResult(isWhole);
        }

        return isWhole;
    }

    /// <summary>Handles the request that contains the expected database. Returns false for any other request.</summary>
    public async Task<bool> TryHandleAsync(HttpContext context)
    {
        if (context.Request.Path != PeerEndpoints.DatabasePath || context.Request.Method != "POST"
            || MatchToken(context.Request.Headers[PeerHeaders.DatabaseToken].ToString()) is not { } arrival)
        {
            return false;
        }

        var arrived = new Arrival(new ReadTimeoutStream(context.Request.Body, s_idleTimeout),
            context.Request.Headers.ContainsKey(PagesHeader));
        if (!arrival.TrySetResult(arrived))
        {
            return false;
        }

        context.Response.StatusCode = await arrived.Done.Task.ConfigureAwait(false) ? StatusCodes.Status204NoContent
            : StatusCodes.Status500InternalServerError;
        return true;
    }

    /// <summary>
    /// If this is the token that <see cref="ReceiveAsync"/> waits for, uses it up and returns the source of the task on which
    /// that method waits. Returns null for any other token.
    /// </summary>
    private TaskCompletionSource<Arrival>? MatchToken(string token)
    {
        lock (_lock)
        {
            if (_token is null
                || !CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(_token), Encoding.UTF8.GetBytes(token)))
            {
                return null;
            }

            _token = null;
            return _arrival;
        }
    }

    private sealed record Arrival(Stream Body, bool HasPages)
    {
        public TaskCompletionSource<bool> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
