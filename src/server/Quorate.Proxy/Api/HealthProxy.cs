using Grpc.Core;
using Quorate.Protocol.Health;

namespace Quorate.Proxy.Api;

/// <summary>
/// gRPC's standard health service. It reports the state of the proxy itself; the URL /health reports that of the cluster.
/// </summary>
internal sealed class HealthProxy : Health.HealthBase
{
    private static readonly HealthCheckResponse s_serving = new() { Status = HealthCheckResponse.Types.ServingStatus.Serving };

    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context) =>
        request.Service.Length == 0 ? Task.FromResult(s_serving)
            : throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));

    public override Task<HealthListResponse> List(HealthListRequest request, ServerCallContext context) =>
        Task.FromResult(new HealthListResponse { Statuses = { [""] = s_serving } });

    public override async Task Watch(HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream,
        ServerCallContext context)
    {
        await responseStream.WriteAsync(request.Service.Length == 0 ? s_serving
            : new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.ServiceUnknown }).ConfigureAwait(false);
        await Task.Delay(Timeout.Infinite, context.CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
