using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Mvcc;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The queue that the Lock and Election services share: keys under a prefix, of which the oldest belongs to the owner (spec 03
/// §7).
/// </summary>
internal sealed class LockQueue(ServiceContext services)
{
    private const long SessionTtl = 60;

    /// <summary>Returns the key of a candidate, which ends with its lease.</summary>
    public static ByteString KeyOf(ByteString prefix, long lease) => ByteString.CopyFrom(
        [.. prefix.Span, .. Encoding.ASCII.GetBytes(lease < 0 ? $"-{(ulong)-lease:x}" : lease.ToString("x"))]);

    /// <summary>Returns the prefix of the keys that belong to a name. Names are bytes, not text.</summary>
    public static ByteString PrefixOf(ByteString name) => ByteString.CopyFrom([.. name.Span, (byte)'/']);

    /// <summary>Removes a candidate whose call was cancelled, so that the ones after it do not wait for it.</summary>
    public async Task LeaveAsync(ByteString key)
    {
        try
        {
            var delete = new InternalRaftRequest
            {
                DeleteRange = new DeleteRangeRequest { Key = key },
                Header = services.Member.Auth.HeaderOfRoot(),
            };
            await services.Member.ProposeAsync(delete, CancellationToken.None).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The key is deleted when the candidate's lease ends.
        }
    }

    /// <summary>
    /// Enters the queue with the caller's lease, or with a new one. If the call fails, a new lease is revoked, because the caller
    /// does not know it.
    /// </summary>
    /// <param name="lease">The caller's lease; 0 to grant a new one for 60 seconds.</param>
    public async Task<T> WithLeaseAsync<T>(long lease, ByteString prefix, Func<long, AuthInfo?, Task<T>> enter,
        ServerCallContext call)
    {
        bool isOwn = lease != 0;
        lease = isOwn ? lease : (long)(services.Member.NextRequestId() & long.MaxValue);
        AuthInfo? caller;
        try
        {
            caller = await AuthorizeAsync(prefix, lease, call).ConfigureAwait(false);
        }
        catch (EtcdException refusal) when (refusal.Kind is EtcdErrorKind.PermissionDenied or EtcdErrorKind.UserNameEmpty)
        {
            // This member may lag behind a change that allows the call.
            await services.ReadBarrierAsync(call.CancellationToken).ConfigureAwait(false);
            caller = await AuthorizeAsync(prefix, lease, call).ConfigureAwait(false);
        }

        if (isOwn)
        {
            return await enter(lease, caller).ConfigureAwait(false);
        }

        var grant = new LeaseGrantRequest { TTL = SessionTtl, ID = lease };
        await services.ProposeAsync<LeaseGrantResponse>(new InternalRaftRequest { LeaseGrant = grant }, caller, call)
            .ConfigureAwait(false);
        try
        {
            return await enter(lease, caller).ConfigureAwait(false);
        }
        catch
        {
            await RevokeAsync(lease).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Checks that the caller may write its key and read those before it. Outdated permissions let nobody in, because an entry
    /// with an old auth revision is refused when it is applied.
    /// </summary>
    private async ValueTask<AuthInfo?> AuthorizeAsync(ByteString prefix, long lease, ServerCallContext call)
    {
        AuthInfo? caller = await services.CallerAsync(call).ConfigureAwait(false);
        services.Member.Auth.CheckWrite(caller, KeyOf(prefix, lease), ByteString.Empty);
        services.Member.Auth.CheckRange(caller, prefix, ByteString.CopyFrom(KeyRange.EndOfPrefix(prefix.Span)));
        return caller;
    }

    private async Task RevokeAsync(long lease)
    {
        try
        {
            var revoke = new InternalRaftRequest
            {
                LeaseRevoke = new LeaseRevokeRequest { ID = lease },
                Header = services.Member.Auth.HeaderOfRoot(),
            };
            await services.Member.ProposeAsync(revoke, CancellationToken.None).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The lease will expire.
        }
    }

    /// <summary>
    /// Waits until all keys under a prefix that were created before a revision are deleted. Returns whether there were any. It
    /// needs no barrier: this member has applied the revision, and no such key can appear later.
    /// </summary>
    public async Task<bool> WaitAsync(ByteString prefix, long revision, ServerCallContext call)
    {
        for (bool hasWaited = false; ; hasWaited = true)
        {
            call.CancellationToken.ThrowIfCancellationRequested();
            RangeResponse last = await RangeAsync(call, new RangeRequest
            {
                Key = prefix,
                RangeEnd = ByteString.CopyFrom(KeyRange.EndOfPrefix(prefix.Span)),
                SortOrder = RangeRequest.Types.SortOrder.Descend,
                SortTarget = RangeRequest.Types.SortTarget.Create,
                MaxCreateRevision = revision - 1,
                Limit = 1,
            }).ConfigureAwait(false);
            if (last.Kvs.Count == 0)
            {
                return hasWaited;
            }

            await WaitForDeleteAsync(last.Kvs[0].Key, last.Header.Revision, call).ConfigureAwait(false);
        }
    }

    /// <summary>Reads a range that returns at most one key.</summary>
    public async Task<RangeResponse> RangeAsync(ServerCallContext call, RangeRequest request)
    {
        using LazyResponse response =
            await services.PlanAsync(services.Member.Keyspace.BeginRange(request), call).ConfigureAwait(false);
        return (RangeResponse)response.ToMessage();
    }

    /// <summary>Returns the key-value pair of the owner under a prefix; null if there is none.</summary>
    public async Task<(KeyValue? Owner, ResponseHeader Header)> OwnerAsync(ByteString prefix, ServerCallContext call)
    {
        RangeResponse response = await RangeAsync(call, new RangeRequest
        {
            Key = prefix,
            RangeEnd = ByteString.CopyFrom(KeyRange.EndOfPrefix(prefix.Span)),
            SortOrder = RangeRequest.Types.SortOrder.Ascend,
            SortTarget = RangeRequest.Types.SortTarget.Create,
            Limit = 1,
        }).ConfigureAwait(false);
        return (response.Kvs.FirstOrDefault(), response.Header);
    }

    /// <summary>Opens a stream with one watcher for a call. The caller must dispose it.</summary>
    /// <param name="user">The user against whose limit the watcher counts; null for none.</param>
    public WatchStream Watch(WatchCreateRequest request, ServerCallContext call, string? user = null)
    {
        // The call may now wait for any time, and must not keep others out.
        (call as ClientCall)?.Memory.ReturnTicket();
        WatchStream stream = services.Member.Watches.Open(services.AccountOf(call));
        try
        {
            return services.Limits.CreateWatch(stream, request, user) is not null ? stream
                : throw new EtcdException(StatusCode.ResourceExhausted, WatchStream.ShortageText);
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    /// <summary>Waits for the next output of a stream. It fails if the member stops serving.</summary>
    public async Task<WatchOutput?> NextAsync(WatchStream stream, ServerCallContext call)
    {
        using var ended =
            CancellationTokenSource.CreateLinkedTokenSource(call.CancellationToken, services.Member.Divergence.Found);
        try
        {
            return await stream.ReadAsync(ended.Token).ConfigureAwait(false);
        }
        finally
        {
            services.Member.Divergence.ThrowIfFound();
        }
    }

    private async Task WaitForDeleteAsync(ByteString key, long revision, ServerCallContext call)
    {
        using WatchStream stream = Watch(new WatchCreateRequest { Key = key, StartRevision = revision }, call);
        while (await NextAsync(stream, call).ConfigureAwait(false) is { } output)
        {
            if (output.Canceled || output.Events.Any(change => change.Change.IsDelete))
            {
                return;
            }
        }
    }
}
