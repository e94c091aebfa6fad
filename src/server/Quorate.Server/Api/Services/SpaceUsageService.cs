using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc;
using Quorate.Protocol.SpaceUse;
using Quorate.Replication.Running;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The gRPC service that reports which keys and prefixes use the database's space. It runs a <see cref="SpaceUsageScan"/> in
/// turns of the fair scheduler. Like a serializable read, it asks no other member.
/// </summary>
internal sealed class SpaceUsageService(ServiceContext services) : Space.SpaceBase
{
    /// <summary>
    /// The memory in bytes that is charged for each row that the request's limit allows. The response can have one prefix and one
    /// key for each, and holds both twice: as objects and encoded.
    /// </summary>
    private const int BytesPerRow = 4 * SpaceTotals.MaxNameBytes;

    private int _running;

    public override async Task<SpaceResponse> SpaceUsage(SpaceRequest request, ServerCallContext context)
    {
        Member member = services.Member;
        SpaceTally.Check(request);
        KeyRange whole = SpaceUsageScan.RangeOf(request);
        List<KeyRange> parts =
            member.Auth.VisibleParts(await services.Identity.IdentifyAsync(context).ConfigureAwait(false), whole);
        SpaceResponse response = await ScanAsync(request, parts, context).ConfigureAwait(false);

        // Check the permissions again, because the scan may have seen keys that were written after the caller lost the permission
        // to see them.
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        parts.ForEach(part => member.Auth.CheckVisible(caller, part));

        services.Fill(response.Header);
        response.Restricted = parts[0] != whole;
        response.Leases = request.Prefix.IsEmpty && !response.Restricted ? member.Leases.Count : 0;
        response.Quota = Math.Max(0, member.Quota);
        response.QuotaUsed = member.Backend.QuotaSize;
        return response;
    }

    private async Task<SpaceResponse> ScanAsync(SpaceRequest request, List<KeyRange> parts, ServerCallContext context)
    {
        Member member = services.Member;
        if (context is ClientCall call)
        {
            // Besides its result, the scan holds one key at a time. Admission allows for the largest possible key, but only the
            // result is charged, because keys are rarely large.
            long result = SpaceTally.LimitOf(request) * BytesPerRow;
            await call.AdmitAsync(result + member.Options.MaxRequestBytes).ConfigureAwait(false);
            call.Memory.Charge(result);
        }

        Account account = services.AccountOf(context);
        using Reservation cache = account.Reserve(null);
        try
        {
            // Only a scan that starts while no other one runs gets a cache of value lengths, because the memory budget cannot
            // evict that cache in a shortage.
            int rows = Interlocked.Increment(ref _running) == 1 ? ValueLengthCache.CapacityFor(member.Keyspace, parts) : 0;
            var scan = new SpaceUsageScan(member.Keyspace, request, parts, cache.TryAdd(rows * ValueLengthCache.BytesPerRow)
                ? rows : 0);
            Job job = account.StartJob();
            do
            {
                await job.TurnAsync();
                context.CancellationToken.ThrowIfCancellationRequested();
            }
            while (scan.Step());

            return scan.Finish(member.Backend);
        }
        finally
        {
            Interlocked.Decrement(ref _running);
        }
    }
}
