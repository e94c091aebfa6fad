using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Services;

/// <summary>Reports the recent calls and the load of this member.</summary>
internal sealed class CallService(ServiceContext services) : Protocol.Observing.Calls.CallsBase
{
    private const int DefaultSeconds = 60;

    public override async Task<CallListResponse> CallList(CallListRequest request, ServerCallContext context)
    {
        string? reader = await AdmitAsync(context).ConfigureAwait(false);
        await services.AccountOf(context).StartJob().TurnAsync();
        CallListResponse response = services.Calls.Recent.List(request, reader, services.Member.Id);
        response.Header = services.Header();
        return response;
    }

    public override async Task<CallLoadResponse> CallLoad(CallLoadRequest request, ServerCallContext context)
    {
        string? reader = await AdmitAsync(context).ConfigureAwait(false);
        await services.AccountOf(context).StartJob().TurnAsync();
        double seconds = request.Seconds > 0 ? Math.Min(request.Seconds, LoadMeter.MaxWindow.TotalSeconds) : DefaultSeconds;
        CallLoadResponse response = services.Calls.Load.Report(TimeSpan.FromSeconds(seconds)).ToMessage(reader);
        response.Header = services.Header();
        return response;
    }

    /// <summary>Returns the name of a caller who may see only its own calls; null if it may see all.</summary>
    private async Task<string?> AdmitAsync(ServerCallContext context)
    {
        services.CheckInspection(context, learnerMay: true);
        AuthStore auth = services.Member.Auth;
        if (!auth.IsEnabled)
        {
            return null;
        }

        if (await services.CallerAsync(context).ConfigureAwait(false) is not { Username.Length: > 0 } caller)
        {
            throw EtcdErrors.UserNameEmpty;
        }

        if (!auth.View.HasRootRole(caller.Username))
        {
            return auth.View.Users.ContainsKey(caller.Username) ? caller.Username : throw EtcdErrors.PermissionDenied;
        }

        auth.CheckAdmin(caller);
        return null;
    }
}
