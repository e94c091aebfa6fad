using System.Buffers;
using System.IO.Compression;
using System.Text;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Health;
using Quorate.Server.Peers;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Endpoints;

/// <summary>The HTTP endpoints for health, metrics and versions on client and metrics URLs (spec 03 §8).</summary>
internal sealed class HttpEndpoints(Member member, MemberMetrics metrics, MetricsLogin login)
{
    /// <summary>
    /// The checks of /livez: etcd's serializable_read, and Quorate's check that the member's work makes progress. In /livez, the
    /// latter fails only for stalls that a restart would cure.
    /// </summary>
    private static readonly string[] s_liveness = ["serializable_read", Stall.Progress];

    /// <summary>
    /// The checks of /readyz: etcd's four, followed by Quorate's checks for a stalled disk, log output or progress of writes.
    /// </summary>
    private static readonly string[] s_readiness =
        ["data_corruption", "serializable_read", "linearizable_read", "non_learner", .. Stall.Parts];

    /// <summary>
    /// Handles a request for /health, /livez, /readyz, /metrics, /version or /debug/vars. Returns false for any other path.
    /// </summary>
    /// <param name="isMetricsPort">Whether the request came to a metrics URL, which serves only health and metrics.</param>
    public async Task<bool> TryHandleAsync(HttpContext context, bool isMetricsPort)
    {
        string path = context.Request.Path.Value ?? "/";
        switch (path)
        {
            case "/health":
                await HealthAsync(context);
                return true;
            case "/metrics":
                await MetricsAsync(context, await login.FindUserAsync(context, takesPasswords: !isMetricsPort));
                return true;
            case "/debug/vars" when !isMetricsPort:
                await OnlyGetAsync(context, async () =>
                {
                    context.Response.ContentType = "application/json; charset=utf-8";
                    await context.Response.BodyWriter.WriteAsync(
                        DebugVariables.Json(await member.StatusAsync(context.RequestAborted)), context.RequestAborted);
                });
                return true;
            case "/version" when !isMetricsPort:
                await OnlyGetAsync(context, async () =>
                {
                    context.Response.ContentType = "application/json";
                    await SendAsync(context, PeerEndpoints.VersionJson(member));
                });
                return true;
        }

        foreach ((string root, string[] checks) in ((string, string[])[])[("/livez", s_liveness), ("/readyz", s_readiness)])
        {
            string? single = Array.Find(checks, check => path == $"{root}/{check}");
            if (path == root || single is not null)
            {
                await ProbeAsync(context, root[1..], single, checks);
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Redirects a path with empty segments to the one without them. Clients produce such paths when they join
    /// <c>http://host:2379/</c> and <c>/health</c>. Returns false, and does nothing, if the path has no empty segment.
    /// </summary>
    public static bool TryRedirect(HttpContext context)
    {
        const string Empty = "//";
        string path = context.Request.Path.Value ?? "/";
        if (!path.Contains(Empty, StringComparison.Ordinal))
        {
            return false;
        }

        while (path.Contains(Empty, StringComparison.Ordinal))
        {
            path = path.Replace(Empty, "/", StringComparison.Ordinal);
        }

        context.Response.StatusCode = StatusCodes.Status307TemporaryRedirect;
        context.Response.Headers.Location = new PathString(path).ToUriComponent() + context.Request.QueryString.ToUriComponent();
        return true;
    }

    public static Task NotFoundAsync(HttpContext context) => TextAsync(context, 404, "404 page not found\n");

    private async Task MetricsAsync(HttpContext context, string? reader)
    {
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        var text = new ArrayBufferWriter<byte>(1 << 16);
        metrics.Write(text, reader);
        if (context.Request.Headers.AcceptEncoding.ToString().Contains("gzip", StringComparison.OrdinalIgnoreCase))
        {
            context.Response.Headers.ContentEncoding = "gzip";
            await using var gzip = new GZipStream(context.Response.Body, CompressionLevel.Fastest, leaveOpen: true);
            await gzip.WriteAsync(text.WrittenMemory, context.RequestAborted);
            return;
        }

        await context.Response.BodyWriter.WriteAsync(text.WrittenMemory, context.RequestAborted);
    }

    private Task HealthAsync(HttpContext context) => OnlyGetAsync(context, async () =>
    {
        string reason = await FindUnhealthyReasonAsync(context);
        metrics.CountHealth(reason.Length == 0);
        if (reason.Length == 0)
        {
            context.Response.ContentType = "text/plain; charset=utf-8";
            bool hasReason = member.Options.CompatVersion >= new Version(3, 5);
            string json = hasReason ? "{\"health\":\"true\",\"reason\":\"\"}" : "{\"health\":\"true\"}";
            await SendAsync(context, Encoding.UTF8.GetBytes(json));
            return;
        }

        string output = $"{{\"health\":\"false\",\"reason\":\"{reason}\"}}";
        member.Options.Log?.Invoke(LogLevel.Warn, "/health error", [("output", output), ("status-code", 503)]);
        await TextAsync(context, 503, output + "\n");
    });

    private async Task<string> FindUnhealthyReasonAsync(HttpContext context)
    {
        string?[] excluded = [.. context.Request.Query["exclude"]];
        foreach (AlarmMember alarm in member.Alarms)
        {
            string name = alarm.Alarm switch { AlarmType.Nospace => "NOSPACE", AlarmType.Corrupt => "CORRUPT", _ => "UNKNOWN" };
            if (!excluded.Contains(name))
            {
                return $"ALARM {name}";
            }
        }

        if (member.Divergence.Reason is not null)
        {
            return "DIVERGED";
        }

        bool isSerializable = context.Request.Query["serializable"] == "true";
        if (!isSerializable && member.LeaderId == 0)
        {
            return "RAFT NO LEADER";
        }

        // Liveness probes that predate /livez use /health?serializable=true, so that form fails only for stalls that a restart
        // would cure.
        if (member.Stalls.FirstOrDefault(each => isSerializable ? each.NeedsRestart : each.HurtsClients) is { } stall)
        {
            return $"STALLED: {stall.Symptom}";
        }

        return !isSerializable && await FindReadErrorAsync(context.RequestAborted) is { } error ? $"RANGE ERROR:{error}" : "";
    }

    /// <summary>Returns why a linearizable read fails; null if it succeeds.</summary>
    private async Task<string?> FindReadErrorAsync(CancellationToken cancellation)
    {
        try
        {
            await member.ReadBarrierAsync(cancellation);
            return null;
        }
        catch (EtcdException error)
        {
            return error.Message;
        }
    }

    private Task ProbeAsync(HttpContext context, string type, string? single, string[] checks) =>
        OnlyGetAsync(context, async () =>
    {
        string?[] excluded = single is null ? [.. context.Request.Query["exclude"]] : [];
        if (excluded.Where(name => !checks.Contains(name)).ToArray() is { Length: > 0 } unknown)
        {
            member.Options.Log?.Invoke(LogLevel.Warn, "some health checks cannot be excluded",
                [("missing-health-checks", string.Join(',', unknown))]);
        }

        var lines = new StringBuilder();
        bool failed = false;
        foreach (string check in checks.Where(check => single is null ? !excluded.Contains(check) : check == single))
        {
            string? failure = await CheckAsync(check, isLiveness: checks == s_liveness, context.RequestAborted);
            metrics.CountCheck(type, check, failure is null);

            // A stalled log output is only a warning, unless the request names this check alone. The log collector can fail for
            // all members at once, which must not take the whole cluster out of service.
            bool onlyWarns = single is null && check == Stall.LogOutput;
            failed |= failure is not null && !onlyWarns;
            lines.Append(failure switch
            {
                null => $"[+]{check} ok\n",
                _ when onlyWarns => $"[+]{check} warning: {failure}\n",
                _ => $"[-]{check} failed: {failure}\n",
            });
        }

        if (failed)
        {
            member.Options.Log?.Invoke(LogLevel.Error, "Health check error",
                [("path", context.Request.Path.Value), ("reason", lines.ToString()), ("status-code", 503)]);
            await TextAsync(context, 503, lines.Append('\n').ToString());
            return;
        }

        await TextAsync(context, 200, (context.Request.Query.ContainsKey("verbose") ? lines.ToString() : "") + "ok\n");
    });

    private async Task<string?> CheckAsync(string check, bool isLiveness, CancellationToken cancellation)
    {
        switch (check)
        {
            case "data_corruption":
                return member.Alarms.Any(alarm => alarm.Alarm == AlarmType.Corrupt)
                    ? "alarm activated: CORRUPT"
                    : member.Divergence.Reason;
            case "non_learner":
                return member.IsLearner ? "not supported for learner" : null;
            case "linearizable_read":
                return await FindReadErrorAsync(cancellation);
            case Stall.Disk or Stall.LogOutput or Stall.Progress:
                return member.Stalls.FirstOrDefault(stall => stall.Part == check && (stall.NeedsRestart || !isLiveness))?.Symptom;
            case var _ when member.Keyspace.IsLoading:
                // A member that is loading a snapshot is not ready, but it is alive: restarting it would only make it load the
                // snapshot again.
                return isLiveness ? null : "loading a snapshot";
            default:
                // The check serializable_read: it passes if a read of the local store can begin.
                using (member.Keyspace.Range(new RangeRequest { Key = ByteString.CopyFrom(0), Serializable = true }))
                {
                    return null;
                }
        }
    }

    private static Task OnlyGetAsync(HttpContext context, Func<Task> answer)
    {
        if (context.Request.Method == "GET")
        {
            return answer();
        }

        context.Response.Headers.Allow = "GET";
        return TextAsync(context, 405, "Method Not Allowed\n");
    }

    internal static Task TextAsync(HttpContext context, int status, string text)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers["X-Content-Type-Options"] = "nosniff";
        return SendAsync(context, Encoding.UTF8.GetBytes(text));
    }

    /// <summary>Sends a body with its length, because simple health checkers cannot read a chunked one.</summary>
    private static Task SendAsync(HttpContext context, byte[] body)
    {
        context.Response.ContentLength = body.Length;
        return context.Response.Body.WriteAsync(body, 0, body.Length, context.RequestAborted);
    }
}
