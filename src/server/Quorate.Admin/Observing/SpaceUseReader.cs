using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Admin.Observing;

/// <summary>Asks a running cluster what fills its database. No call needs a quorum.</summary>
internal static class SpaceUseReader
{
    private const int FirstPageKeys = 16;
    private const int MaxPageKeys = 5000;
    private const int PageBytes = 4 << 20;

    /// <summary>
    /// The default time limit for a member's scan of its database. It is far above that of ordinary calls, because a large
    /// database that is not in the page cache takes long to read.
    /// </summary>
    private static readonly TimeSpan s_scanTimeout = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Asks the first member that responds and has the Space service. If none has it, as with Go etcd, it reads the current keys
    /// from a member and adds up their sizes, which leaves out the old revisions.
    /// </summary>
    /// <param name="scanTimeout">The time limit for a member's scan; null for the default.</param>
    /// <exception cref="EtcdException">The request was refused, or no member can be reached.</exception>
    public static async Task<SpaceResponse> ReadAsync(EtcdClient client, SpaceRequest request, TimeSpan? scanTimeout,
        CancellationToken cancellation)
    {
        await client.Connection.SettleAsync(cancellation).ConfigureAwait(false);
        IReadOnlyList<string> endpoints = client.Connection.Endpoints.GivenOrMovedTo;
        List<EtcdClient> members = endpoints.Count <= 1 ? [client] : [.. endpoints.Select(Connect)];
        try
        {
            return await ReadAnyAsync(members, request, scanTimeout ?? s_scanTimeout, cancellation).ConfigureAwait(false);
        }
        finally
        {
            await Task.WhenAll(members.Except([client]).Select(member => member.DisposeAsync().AsTask())).ConfigureAwait(false);
        }

        EtcdClient Connect(string endpoint)
        {
            var member = new EtcdClient(client.Options with { Endpoints = [endpoint], MemberRefresh = null });
            member.Connection.Token = client.Connection.Token;
            return member;
        }
    }

    private static async Task<SpaceResponse> ReadAnyAsync(IReadOnlyList<EtcdClient> members, SpaceRequest request,
        TimeSpan scanTimeout, CancellationToken cancellation)
    {
        Responder? withoutService = null;
        EtcdException? failure = null;
        List<Task<Responder>> probes = [.. members.Select(member => ProbeAsync(member, cancellation))];
        while (probes.Count > 0)
        {
            Task<Responder> probe = await Task.WhenAny(probes).ConfigureAwait(false);
            probes.Remove(probe);
            Responder? member = null;
            try
            {
                member = await probe.ConfigureAwait(false);
                return await member.Client.CallAsync((calls, options) => new Space.SpaceClient(calls)
                    .SpaceUsageAsync(request, options), isRead: true, cancellation, scanTimeout).ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.Code is not (StatusCode.PermissionDenied or StatusCode.InvalidArgument))
            {
                failure ??= error;
                withoutService ??= error.Code == StatusCode.Unimplemented ? member : null;
            }
        }

        return await ReadLiveKeysAsync(withoutService ?? throw failure!, request, cancellation).ConfigureAwait(false);
    }

    private static async Task<Responder> ProbeAsync(EtcdClient client, CancellationToken cancellation)
    {
        try
        {
            return new Responder(client, await client.CallAsync((calls, options) => new Maintenance.MaintenanceClient(calls)
                .StatusAsync(new StatusRequest(), options), isRead: true, cancellation).ConfigureAwait(false));
        }
        catch (EtcdException error) when (error.Code == StatusCode.PermissionDenied)
        {
            // Some versions of Go etcd report their status only to root.
            return new Responder(client, new StatusResponse());
        }
    }

    private static async Task<SpaceResponse> ReadLiveKeysAsync(Responder member, SpaceRequest request,
        CancellationToken cancellation)
    {
        var range = KeyRange.Prefix(EtcdBytes.Of(request.Prefix));
        var next = new RangeRequest { Key = range.Key, RangeEnd = range.End, Limit = FirstPageKeys, Serializable = true };
        var tally = new SpaceTally(request);
        RangeResponse page = await ReadPageAsync(member.Client, next, cancellation).ConfigureAwait(false);
        ResponseHeader header = page.Header;
        next.Revision = header.Revision;
        while (true)
        {
            foreach (KeyValue pair in page.Kvs)
            {
                tally.Add(pair.Key.Memory, SpaceTotals.OfRevision(pair.Key.Length, pair.Value.Length, isLive: true));
            }

            if (!page.More)
            {
                break;
            }

            next.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]);
            next.Limit = Math.Clamp(next.Limit * PageBytes / page.CalculateSize(), 1, Math.Min(2 * next.Limit, MaxPageKeys));
            page = await ReadPageAsync(member.Client, next, cancellation).ConfigureAwait(false);
        }

        SpaceResponse response = tally.Finish();
        response.Header = header;
        response.LiveOnly = true;
        response.Approximate = next.Revision != header.Revision;
        response.DbSize = response.QuotaUsed = member.Status.DbSize;
        response.DbSizeInUse = member.Status.DbSizeInUse;
        response.Quota = Math.Max(0, member.Status.DbSizeQuota);
        return response;
    }

    /// <summary>
    /// Reads a page of keys. If the revision is compacted, it retries at the current one, and if the page is too large or too
    /// slow, with fewer keys. It changes the caller's request to do so.
    /// </summary>
    private static async Task<RangeResponse> ReadPageAsync(EtcdClient client, RangeRequest request,
        CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await client.AtAllowedRateAsync(
                    () => client.CallAsync(request, EtcdClient.StartRange, isRead: true, cancellation), cancellation)
                    .ConfigureAwait(false);
            }
            catch (EtcdCompactedException) when (request.Revision != 0)
            {
                request.Revision = 0;
            }
            catch (EtcdException error) when (request.Limit > 1 && error.Kind != EtcdErrorKind.LimitExceeded
                && error.Code is StatusCode.ResourceExhausted or StatusCode.DeadlineExceeded)
            {
                request.Limit = request.Limit > FirstPageKeys ? FirstPageKeys : 1;
            }
        }
    }

    private sealed record Responder(EtcdClient Client, StatusResponse Status);
}
