using Google.Protobuf;
using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>
/// One member, as the source of a backup. All calls go to it alone, so that what it has answered once holds for the next call
/// too. Its methods throw an <see cref="EtcdException"/> when it cannot be reached or refuses.
/// </summary>
internal sealed class SourceMember(EtcdClientOptions options) : IAsyncDisposable
{
    /// <summary>The smallest key, and the end of a range without one.</summary>
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    private readonly EtcdClient _client = new(options);

    public string Endpoint => options.Endpoints[0];

    /// <summary>
    /// Where the cluster is now, confirmed by a quorum: a member that lags or was cut off cannot pretend that nothing happens.
    /// </summary>
    public async Task<ResponseHeader> ReadHeadAsync(CancellationToken cancellation) =>
        (await ReadAsync(new RangeRequest { Key = s_zero, CountOnly = true }, cancellation).ConfigureAwait(false)).Header;

    public async Task<long> CountKeysAsync(long revision, CancellationToken cancellation) =>
        (await ReadAsync(new RangeRequest { Key = s_zero, RangeEnd = s_zero, Revision = revision, CountOnly = true },
            cancellation).ConfigureAwait(false)).Count;

    /// <summary>Whether the cluster had these keys at a revision, which it must not have compacted.</summary>
    public async Task<bool> HasAsync(Sample sample, long revision, CancellationToken cancellation)
    {
        RangeResponse[] answers = await Task.WhenAll(sample.Keys.Select(sampled =>
            ReadAsync(new RangeRequest { Key = sampled.Key, Revision = revision }, cancellation))).ConfigureAwait(false);
        return answers.Select(answer => KeySample.Digest(answer.Kvs.FirstOrDefault()))
                .SequenceEqual(sample.Keys.Select(sampled => sampled.Digest))
            && (!sample.HasCount || sample.Count == await CountKeysAsync(revision, cancellation).ConfigureAwait(false));
    }

    /// <summary>The member reads its whole database for this.</summary>
    public async Task<ClusterHash> ReadHashAsync(long revision, CancellationToken cancellation)
    {
        HashKVResponse response = await CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls)
            .HashKVAsync(new HashKVRequest { Revision = revision }, options), cancellation).ConfigureAwait(false);
        return new ClusterHash { Revision = revision, CompactRevision = response.CompactRevision, Hash = response.Hash };
    }

    /// <summary>
    /// Opens a watch of all keys, and waits until the member has made it. The watch never resumes: after an interruption, the
    /// caller has to check whether the cluster still has the same history.
    /// </summary>
    /// <param name="revision">The first revision whose changes the watch delivers.</param>
    public async Task<WatchReader> WatchAsync(long revision, CancellationToken cancellation)
    {
        // In fragments, so that a revision with a million changes needs no more memory than another one.
        var all = new WatchCreateRequest { Key = s_zero, RangeEnd = s_zero, StartRevision = revision, Fragment = true };
        var watch = new WatchReader(_client, all, cancellation)
        {
            NeverResumes = true,
            NeedsLeader = true,
            ReportsCreation = true,
            StartLimit = _client.StartLimit,
        };
        try
        {
            // The caller learns of a compaction when it reads that revision.
            return await watch.ReadAsync().ConfigureAwait(false) is { Canceled: true, CompactRevision: 0 } refusal
                && EtcdErrors.KindOf(refusal.CancelReason) != EtcdErrorKind.Compacted
                ? throw new EtcdException(StatusCode.Cancelled, refusal.CancelReason)
                : watch;
        }
        catch
        {
            watch.Dispose();
            throw;
        }
    }

    public Task<AsyncServerStreamingCall<SnapshotResponse>> OpenSnapshotAsync(CancellationToken cancellation) =>
        _client.OpenAsync((calls, options) => new Maintenance.MaintenanceClient(calls).Snapshot(new SnapshotRequest(), options),
            cancellation);

    /// <summary>The time that a lease was granted for, in seconds; 0 if there is none any more.</summary>
    public async Task<long> ReadLeaseTimeAsync(long lease, CancellationToken cancellation)
    {
        var request = new LeaseTimeToLiveRequest { ID = lease };
        LeaseTimeToLiveResponse response = await CallAsync((calls, options) =>
            new Lease.LeaseClient(calls).LeaseTimeToLiveAsync(request, options), cancellation).ConfigureAwait(false);
        return response.GrantedTTL;
    }

    /// <summary>Makes a unary call that only reads.</summary>
    public Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellation) =>
        _client.CallAsync(call, isRead: true, cancellation);

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    private Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellation) =>
        CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(request, options), cancellation);
}
