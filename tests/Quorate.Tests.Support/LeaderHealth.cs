using Grpc.Core;
using Quorate.Protocol.Health;

namespace Quorate.Tests.Support;

/// <summary>The health service of a fake member that can lose its leader.</summary>
internal sealed class LeaderHealth(Func<bool> hasLeader) : Health.HealthBase
{
    public static RpcException NoLeader => new(new Status(StatusCode.Unavailable, "etcdserver: no leader"));

    public static bool IsRequiredBy(ServerCallContext call) => call.RequestHeaders.GetValue("hasleader") == "true";

    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context) =>
        hasLeader() ? Task.FromResult(new HealthCheckResponse()) : throw NoLeader;
}
