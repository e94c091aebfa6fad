using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api;

/// <summary>
/// Methods that remain only because they were public in an earlier release. The server itself does not use them, and most of them
/// forward to the classes that now do the work.
/// </summary>
public sealed partial class ServiceContext
{
    public static bool WantsLeader(ServerCallContext call) => CallMetadata.WantsLeader(call);

    public static string? MetadataOf(ServerCallContext call, string name) => CallMetadata.ValueOf(call, name);

    public static HttpContext HttpOf(ServerCallContext call) => CallMetadata.HttpOf(call);

    public static string? TokenOf(ServerCallContext call) => CallMetadata.TokenOf(call);

    public static bool IsOverdue(ServerCallContext call) => CallMetadata.IsOverdue(call);

    public static Exception Translate(Exception error, ServerCallContext call) => ErrorTranslation.Translate(error, call);

    /// <summary>
    /// Throws if the member cannot serve a call now: it has diverged, or lacks the leader that the caller requires
    /// (spec 02 §12).
    /// </summary>
    /// <param name="learnerMay">Ignored, because learners serve all calls.</param>
    public void CheckCall(ServerCallContext call, bool learnerMay = false) =>
        new CheckedCallRunner("/etcdserverpb.KV/Put", this).CheckMember(call);

    public async ValueTask CheckCallerAsync(ServerCallContext call)
    {
        if (member.Auth.IsEnabled)
        {
            member.Auth.CheckCaller(await CallerAsync(call).ConfigureAwait(false));
        }
    }

    public bool IsSlowRead(long start, out TimeSpan took) => SlowCallLog.IsSlowRead(member, start, out took);

    public void LogSlowRead(string prefix, TimeSpan took, string request, string response) =>
        SlowCallLog.LogSlowRead(member, prefix, took, request, response);
}
