using Quorate.Diagnostics.Text;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Requests;

/// <summary>Takes snapshots of the database for clients, and defragments it, while the member keeps serving.</summary>
internal sealed class SnapshotAndDefragRequests(MemberContext local, Backend backend, Applier applier, DatabaseWorker committer)
{
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;

    public async Task<BoltReadTransaction> SnapshotAsync(CancellationToken cancellation)
    {
        var taken = new TaskCompletionSource<BoltReadTransaction>(local.ContinuationOptions);
        applier.Capture(captured =>
        {
            BoltReadTransaction copy = captured.Database();
            if (!taken.TrySetResult(copy))
            {
                copy.Dispose();
            }
        });
        using CancellationTokenRegistration canceled = cancellation.Register(() => taken.TrySetCanceled(cancellation));
        using CancellationTokenRegistration ended = local.Ending.Register(() => taken.TrySetException(EtcdErrors.ServerStopped));
        return await taken.Task.ConfigureAwait(false);
    }

    public async Task DefragmentAsync(CancellationToken cancellation)
    {
        long start = _time.GetTimestamp(), size = backend.Size, inUse = backend.SizeInUse;
        _log.Info("defragmenting", ("path", backend.Path), ("current-db-size-bytes", size),
            ("current-db-size", ByteSize.Format(size)),
            ("current-db-size-in-use-bytes", inUse), ("current-db-size-in-use", ByteSize.Format(inUse)));
        Task all = committer.DefragmentAsync();
        using CancellationTokenRegistration ended = local.Ending.Register(committer.GiveUpDefragmentation);
        await all.WaitAsync(cancellation).ConfigureAwait(false);
        _log.Info("finished defragmenting directory", ("path", backend.Path),
            ("current-db-size-bytes-diff", backend.Size - size), ("current-db-size-bytes", backend.Size),
            ("current-db-size", ByteSize.Format(backend.Size)),
            ("current-db-size-in-use-bytes-diff", backend.SizeInUse - inUse), ("current-db-size-in-use-bytes", backend.SizeInUse),
            ("current-db-size-in-use", ByteSize.Format(backend.SizeInUse)), ("took", _time.GetElapsedTime(start)));
    }
}
