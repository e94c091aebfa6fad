using System.Collections.Concurrent;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Explains, in the response and in the log, what to do about requests that older etcd releases served and this server refuses.
/// Clients such as Patroni retry them forever and show little of the response, so the log is often the only place where an
/// operator sees the cause.
/// </summary>
internal sealed class OldClientAdvice(ServiceContext context)
{
    private const string MemberListRemedy = "authenticate before listing the members; "
        + "for Patroni, upgrade to 4.1.1 or later, or set `use_proxies: true` in its `etcd3` section";

    private const string V2Remedy = "this server has no v2 API: configure the client for the v3 API; "
        + "for Patroni, use the section `etcd3` instead of `etcd`";

    private static readonly TimeSpan s_logInterval = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<string, long> _logged = new();

    /// <summary>
    /// Returns advice to add to the response if a JSON call for the member list was refused for lack of a login; null for any
    /// other failure. It also logs the advice, at most every ten minutes. The error's own text must not change, because clients
    /// compare it.
    /// </summary>
    public string? ExplainRefusal(HttpContext http, Status status)
    {
        if (http.Request.Path != "/v3/cluster/member/list" || status.Detail != EtcdErrors.UserNameEmpty.Message)
        {
            return null;
        }

        // Log nothing for browsers, which send an Origin header. For the console this error is normal, and makes it show its
        // login form.
        if (http.Request.Headers.Origin.Count == 0)
        {
            Log(http, "refused the member list to an unauthenticated client", MemberListRemedy);
        }

        return MemberListRemedy;
    }

    /// <summary>
    /// Answers a request for the removed v2 API with the status 404 and advice, which it also logs now and then.
    /// </summary>
    public Task RefuseV2Async(HttpContext http)
    {
        Log(http, "refused a request for the v2 API", V2Remedy);
        http.Response.StatusCode = StatusCodes.Status404NotFound;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync($"404 page not found\n{V2Remedy}\n", http.RequestAborted);
    }

    private void Log(HttpContext http, string message, string remedy)
    {
        const int MaxAgentLength = 200;
        TimeProvider time = context.Member.Options.Time;
        bool isDue = _logged.TryGetValue(message, out long last)
            ? time.GetElapsedTime(last) >= s_logInterval && _logged.TryUpdate(message, time.GetTimestamp(), last)
            : _logged.TryAdd(message, time.GetTimestamp());
        if (isDue)
        {
            string agent = http.Request.Headers.UserAgent.ToString();
            context.Log(LogLevel.Warn, message, ("remote-addr", $"{http.Connection.RemoteIpAddress}"),
                ("user-agent", agent[..Math.Min(agent.Length, MaxAgentLength)]), ("remedy", remedy));
        }
    }
}
