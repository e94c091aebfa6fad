using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc;
using Quorate.Protocol.SpaceUse;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Services;

/// <summary>Runs a <see cref="SpaceScan"/> in the caller's turns. Like a serializable read, it asks no other member.</summary>
internal sealed class SpaceService(ServiceContext services) : Space.SpaceBase
{
    /// <summary>The memory for one prefix and one key of the response, as objects and encoded.</summary>
    private const int BytesPerRow = 4 * Footprint.MaxNameBytes;

    public override async Task<SpaceResponse> SpaceUsage(SpaceRequest request, ServerCallContext context)
    {
        IMember member = services.Member;
        services.CheckCall(context, learnerMay: true);
        SpaceTally.Check(request);
        KeyRange whole = SpaceScan.RangeOf(request);
        List<KeyRange> parts = member.Auth.ReadableParts(await services.CallerAsync(context).ConfigureAwait(false), whole);

        // The scan also holds one key, which can be as large as a request.
        long memory = (long)member.Options.MaxRequestBytes + (SpaceTally.LimitOf(request) * BytesPerRow);
        await ((context as ClientCall)?.AdmitAsync(memory) ?? Task.CompletedTask).ConfigureAwait(false);
        var scan = new SpaceScan(member.Keyspace, request, parts);
        Job job = services.AccountOf(context).StartJob();
        do
        {
            await job.TurnAsync();
            context.CancellationToken.ThrowIfCancellationRequested();
        }
        while (scan.Step());

        // The scan may have seen keys that were written after the caller lost a permission.
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        parts.ForEach(part => member.Auth.CheckRange(caller, ByteString.CopyFrom(part.Start), ByteString.CopyFrom(part.End)));

        SpaceResponse response = scan.Finish(member.Backend);
        services.Fill(response.Header);
        response.Restricted = parts[0] != whole;
        response.Quota = Math.Max(0, member.Quota);
        response.QuotaUsed = member.Backend.QuotaSize;
        return response;
    }
}
