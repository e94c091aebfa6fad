using Google.Protobuf;
using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Backup.Capture;

/// <summary>
/// One member, as the source of a backup. All calls go to this member alone, so a revision that it has reported once is also
/// available to the next call. Its methods throw an <see cref="EtcdException"/> when it cannot be reached or refuses.
/// </summary>
internal sealed class SourceMember(EtcdClientOptions options) : IAsyncDisposable
{
    /// <summary>
    /// A single zero byte. As a key it is the smallest one, and as a range end it means that the range has no end.
    /// </summary>
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    private readonly EtcdClient _client = new(options);
    private bool _hidesLineage;

    public string Endpoint => options.Endpoints[0];

    /// <summary>
    /// Returns the cluster's id, revision and term from a linearizable read. A quorum confirms it, so a member that lags or is
    /// cut off cannot make the backup believe that nothing has changed.
    /// </summary>
    public async Task<ResponseHeader> ReadHeadAsync(CancellationToken cancellation) =>
        (await ReadAsync(new RangeRequest { Key = s_zero, CountOnly = true }, cancellation).ConfigureAwait(false)).Header;

    /// <summary>
    /// Returns the number of the cluster's lineage. It is 0 if the member does not know it yet, or if the call does not exist or
    /// is refused, as with Go etcd and its proxy.
    /// </summary>
    public async Task<ulong> ReadLineageAsync(CancellationToken cancellation)
    {
        if (_hidesLineage)
        {
            return 0;
        }

        try
        {
            return (await CallAsync((calls, options) => new Contacts.ContactsClient(calls).ContactListAsync(new(), options),
                cancellation).ConfigureAwait(false)).History;
        }
        catch (EtcdException error) when (!error.IsTransient)
        {
            _hidesLineage = true;
            return 0;
        }
    }

    public async Task<long> CountKeysAsync(long revision, CancellationToken cancellation) =>
        (await ReadAsync(new RangeRequest { Key = s_zero, RangeEnd = s_zero, Revision = revision, CountOnly = true },
            cancellation).ConfigureAwait(false)).Count;

    /// <summary>
    /// Whether the cluster matched a sample at a revision: each sampled key had the recorded digest, and the number of all keys
    /// was the recorded one, if the sample has that number. The revision must not be compacted.
    /// </summary>
    public async Task<bool> HasAsync(Sample sample, long revision, CancellationToken cancellation)
    {
        RangeResponse[] answers = await Task.WhenAll(sample.Keys.Select(sampled =>
            ReadAsync(new RangeRequest { Key = sampled.Key, Revision = revision }, cancellation))).ConfigureAwait(false);
        return answers.Select(answer => ClusterFingerprint.Digest(answer.Kvs.FirstOrDefault()))
                .SequenceEqual(sample.Keys.Select(sampled => sampled.Digest))
            && (!sample.HasCount || sample.Count == await CountKeysAsync(revision, cancellation).ConfigureAwait(false));
    }

    /// <summary>
    /// Asks for the hash of the key history up to a revision (HashKV). The member reads all stored keys for this.
    /// </summary>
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
        // Ask for fragments, so that a revision with a million changes needs no more memory than a small one.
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
            // A compacted start revision is not reported here. The caller finds it out when it reads keys at that revision.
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

    /// <summary>Returns the time to live with which a lease was granted, in seconds; 0 if the lease no longer exists.</summary>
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
        _client.AtAllowedRateAsync(
            () => CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(request, options), cancellation), cancellation);
}
