using Grpc.Core;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Quorate.Protocol.Health;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>gRPC's health service. It knows only the server as a whole, which has an empty name (spec 03 §9).</summary>
internal sealed class HealthService(ServiceContext services) : Health.HealthBase
{
    private readonly Lock _gate = new();
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isServing = true;
    private bool _isClosed;

    /// <param name="reason">Why the server does not serve, for the log.</param>
    public void SetServing(bool isServing, string reason = "")
    {
        if (!Change(ref _isServing, isServing) || _isClosed)
        {
            return;
        }

        (string, object?)[] fields = isServing
            ? [("service", ""), ("status", "SERVING")]
            : [("service", ""), ("status", "NOT_SERVING"), ("reason", reason)];
        services.Log(isServing ? LogLevel.Info : LogLevel.Warn, "grpc service status changed", fields);
    }

    /// <summary>
    /// While the server's client ports are closed, its status is NOT_SERVING. Clients that watch the health get that status, and
    /// then their calls end, so that they use another member.
    /// </summary>
    public void SetClosed(bool isClosed) => Change(ref _isClosed, isClosed);

    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        return request.Service.Length == 0
            ? Task.FromResult(ResponseOf(Status().Status))
            : throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));
    }

    public override Task<HealthListResponse> List(HealthListRequest request, ServerCallContext context)
    {
        var response = new HealthListResponse();
        response.Statuses[""] = ResponseOf(Status().Status);
        return Task.FromResult(response);
    }

    /// <summary>Sends the current status, and again after each change.</summary>
    public override async Task Watch(HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream,
        ServerCallContext context)
    {
        bool isKnown = request.Service.Length == 0;
        HealthCheckResponse.Types.ServingStatus? sent = null;
        using CancellationTokenRegistration diverged =
            services.Member.Divergence.Found.Register(() => Change(ref _isServing, false));
        while (true)
        {
            (HealthCheckResponse.Types.ServingStatus status, Task changed) = Status();
            status = isKnown ? status : HealthCheckResponse.Types.ServingStatus.ServiceUnknown;
            if (status != sent)
            {
                await responseStream.WriteAsync(ResponseOf(status), context.CancellationToken).ConfigureAwait(false);
                sent = status;
            }

            if (_isClosed)
            {
                throw EtcdErrors.ServerStopped;
            }

            // Throw only here, after the status was written. A stopping server cancels the call, which ends the wait below, and
            // the client must still get the final status in the next iteration.
            context.CancellationToken.ThrowIfCancellationRequested();
            await changed.WaitAsync(context.CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Sets a flag and wakes the Watch calls. Returns false, and does nothing, if it has that value already.</summary>
    private bool Change(ref bool flag, bool value)
    {
        TaskCompletionSource changed;
        lock (_gate)
        {
            if (flag == value)
            {
                return false;
            }

            flag = value;
            (changed, _changed) = (_changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        changed.SetResult();
        return true;
    }

    private (HealthCheckResponse.Types.ServingStatus Status, Task Changed) Status()
    {
        lock (_gate)
        {
            return (_isServing && !_isClosed && services.Member.Divergence.Reason is null
                ? HealthCheckResponse.Types.ServingStatus.Serving
                : HealthCheckResponse.Types.ServingStatus.NotServing, _changed.Task);
        }
    }

    private static HealthCheckResponse ResponseOf(HealthCheckResponse.Types.ServingStatus status) => new() { Status = status };
}
