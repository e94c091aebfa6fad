using System.Globalization;
using Microsoft.AspNetCore.Http;
using Quorate.Http.Callers;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Api.Endpoints;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Responds for a member that serves no clients. It tells probes that the process is alive but not ready, and accepts the request
/// to found a cluster.
/// </summary>
internal sealed record InterimResponder(string Name, TlsFiles Tls)
{
    /// <summary>Null if the member does not wait to join a cluster, but was removed from one or waits to bootstrap one.</summary>
    public Founder? Founder { get; init; }

    public bool Bootstraps { get; init; }

    public bool IsSpare { get; init; }

    /// <summary>Serves /metrics once the member runs; null before that.</summary>
    public RequestDelegate? Metrics { get; init; }

    /// <summary>What a member without a <see cref="Founder"/> says of itself. No cluster may be founded with it.</summary>
    private WaitingMember Unjoined => new(Name, "", [], StaysLearner: false,
        Bootstraps ? "waits to bootstrap its cluster, and its log says why" : "was removed from its cluster")
    {
        MayHaveData = true,
    };

    private string Reason => Founder is null ? $"this member {Unjoined.Obstacle}" : "this member waits to join its cluster";

    /// <summary>Responds at a client port.</summary>
    public async Task AnswerAsync(HttpContext context)
    {
        if (context.Request.Path != WaitingMember.Path)
        {
            await AnswerProbeAsync(context).ConfigureAwait(false);
            return;
        }

        (int status, string text) = await DecideAsync(context.Request).ConfigureAwait(false);
        await HttpEndpoints.TextAsync(context, status, $"{text}\n").ConfigureAwait(false);
    }

    public Task AnswerProbeAsync(HttpContext context)
    {
        if (context.Request.Path.StartsWithSegments("/livez", StringComparison.Ordinal))
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status200OK, "ok\n");
        }

        if (IsSpare && context.Request.Path == "/metrics")
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status200OK,
                "# HELP quorate_spare Exists on a host that waits as a spare.\n# TYPE quorate_spare gauge\nquorate_spare 1\n");
        }

        if (Metrics is not null && context.Request.Path == "/metrics")
        {
            return Metrics(context);
        }

        if (context.Request.Path != "/health")
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status503ServiceUnavailable, $"{Reason}\n");
        }

        // Before /livez existed, liveness probes asked for /health?serializable=true, so that request is answered as healthy.
        // Plain /health asks for readiness, and fails.
        return context.Request.Query["serializable"] == "true"
            ? HttpEndpoints.TextAsync(context, StatusCodes.Status200OK, """{"health":"true","reason":""}""")
            : HttpEndpoints.TextAsync(context, StatusCodes.Status503ServiceUnavailable,
                $"{{\"health\":\"false\",\"reason\":\"{Reason}\"}}\n");
    }

    /// <summary>
    /// Returns the HTTP status and body for a request to <see cref="WaitingMember.Path"/>. A GET describes this waiting member,
    /// and a POST makes it found a new cluster.
    /// </summary>
    private async Task<(int Status, string Text)> DecideAsync(HttpRequest request)
    {
        // Refuse browsers, so that a web page cannot found a cluster. They send an Origin header with every POST, even from a
        // page whose host name an attacker has pointed at this host.
        if (request.Headers.Origin.Count > 0)
        {
            return (StatusCodes.Status403Forbidden, "pages in a browser cannot initialize a cluster");
        }

        if (request.Method == HttpMethods.Get)
        {
            return (StatusCodes.Status200OK, (Founder?.Describe() ?? Unjoined).ToJson());
        }

        if (Founder is null)
        {
            return (StatusCodes.Status400BadRequest, Reason);
        }

        if (request.Method != HttpMethods.Post || request.Query["run"] is not [string run]
            || !int.TryParse(request.Query["size"], NumberStyles.None, CultureInfo.InvariantCulture, out int size))
        {
            return (StatusCodes.Status400BadRequest, "expected GET, or POST with the parameters run and size");
        }

        CallerStanding? caller = VerifiedCaller.Of(request.HttpContext.Features)?.Standing;
        if (Tls.Issued is not null && caller is { Name.Text: not "root" })
        {
            return (StatusCodes.Status400BadRequest, "only root may initialize this cluster: use --cluster-secret");
        }

        if (caller is { IsOnlyExternal: true })
        {
            return (StatusCodes.Status400BadRequest, "a certificate of an external CA cannot initialize a cluster");
        }

        try
        {
            int voters = await Founder.FoundAsync(run, size).ConfigureAwait(false);
            return (StatusCodes.Status200OK, voters.ToString(CultureInfo.InvariantCulture));
        }
        catch (EtcdException refusal)
        {
            return (refusal.IsTransient ? StatusCodes.Status409Conflict : StatusCodes.Status400BadRequest, refusal.Message);
        }
    }
}
