using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;

namespace Quorate.Tools.Tests;

/// <summary>
/// A fake of Quorate's Limits gRPC service, which manages quotas. Each response repeats the limits in the request, with fixed
/// usage figures.
/// </summary>
public sealed class FakeLimits : Limits.LimitsBase
{
    public override Task<LimitResponse> LimitSet(LimitRequest request, ServerCallContext context) => Echo(request);

    public override Task<LimitResponse> LimitDelete(LimitRequest request, ServerCallContext context) => Echo(request);

    public override Task<LimitResponse> LimitList(LimitRequest request, ServerCallContext context) => Echo(request);

    private static Task<LimitResponse> Echo(LimitRequest request) => Task.FromResult(new LimitResponse
    {
        Header = new ResponseHeader { MemberId = 1 },
        Limits = { request.Limits.Select(limit => new Limit(limit) { Used = 5, Refusals = 2 }) },
    });
}
