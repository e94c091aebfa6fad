using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>A fake Lease service. Every lease that it grants has the id 7 and never expires.</summary>
internal sealed class FakeLeases : Lease.LeaseBase
{
    public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
        Task.FromResult(new LeaseGrantResponse { ID = 7, TTL = request.TTL });

    public override Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context) =>
        Task.FromResult(new LeaseRevokeResponse());
}
