using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Reads the metadata of a call, such as its token or certificate, whether it arrived as gRPC or through the JSON gateway.
/// </summary>
internal static class CallMetadata
{
    public static bool WantsLeader(ServerCallContext call) => ValueOf(call, "hasleader") == "true";

    /// <summary>
    /// Returns a metadata value of a call; null if it is missing. It avoids gRPC's metadata collection, which would be created
    /// from all headers for each call.
    /// </summary>
    public static string? ValueOf(ServerCallContext call, string name) =>
        call is ClientCall client ? client.MetadataOf(name) : call.RequestHeaders.GetValue(name);

    public static HttpContext HttpOf(ServerCallContext call) =>
        call is GrpcCall grpc ? grpc.Http : (HttpContext)call.UserState["__HttpContext"];

    /// <summary>Returns null if the client has shown no certificate.</summary>
    public static VerifiedCaller? VerifiedCallerOf(ServerCallContext call) =>
        call is GrpcCall grpc ? grpc.Stream.Tls as VerifiedCaller : VerifiedCaller.Of(HttpOf(call).Features);

    /// <summary>
    /// Returns the authentication token from the call's metadata "token" or else "authorization", without a leading "Bearer ";
    /// null if there is none.
    /// </summary>
    public static string? TokenOf(ServerCallContext call)
    {
        string? token = call is GrpcCall { Stream.Head.Token: null } ? null
            : ValueOf(call, "token") ?? ValueOf(call, "authorization");
        return token is null ? null : WithoutScheme(token);
    }

    public static bool IsFromGo(ServerCallContext call) => GrpcCall.IsGo(HttpOf(call).Request.Headers.UserAgent);

    /// <summary>Returns the time until the call's deadline, but at most an hour.</summary>
    public static TimeSpan TimeLeft(ServerCallContext call) =>
        TimeSpan.FromTicks(Math.Clamp((call.Deadline - DateTime.UtcNow).Ticks, 0, TimeSpan.TicksPerHour));

    /// <summary>Removes the scheme "Bearer" from the value of a header.</summary>
    public static string WithoutScheme(string token) =>
        token.StartsWith("Bearer ", StringComparison.Ordinal) ? token["Bearer ".Length..] : token;

    /// <summary>
    /// Whether the client's deadline has passed. It counts as passed 20 ms early, because the timer that cancels the call may
    /// fire slightly before it.
    /// </summary>
    public static bool IsOverdue(ServerCallContext call) => call.Deadline.AddMilliseconds(-20) <= DateTime.UtcNow;
}
