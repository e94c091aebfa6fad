using System.Buffers;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Http.Hosting;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;
using Endpoint = Quorate.Client.Connections.Endpoint;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// The proxy's HTTP pages: /metrics forwards a member's metrics, and /proxy/metrics has the proxy's own. /health and
/// /proxy/health both read a key from the members, the latter within the proxy's --namespace (spec 06 §19).
/// </summary>
internal sealed class ProxyHttpEndpoints : IDisposable
{
    private const string Text = "text/plain; charset=utf-8";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly EtcdClient _members;
    private readonly EtcdClient _keys;
    private readonly ProxyMetrics _metrics;
    private readonly HttpClient _http;
    private readonly bool _servesDiagnostics;

    /// <param name="servesDiagnostics">Whether to serve the same diagnostic pages as a member with --enable-pprof.</param>
    public ProxyHttpEndpoints(EtcdClient members, EtcdClient keys, ProxyMetrics metrics, bool servesDiagnostics)
    {
        (_members, _keys, _metrics, _servesDiagnostics) = (members, keys, metrics, servesDiagnostics);
        TlsClient tls = (members.Options.Tls as FileTlsOptions)?.Client ?? TlsClient.Default;

        // The header Via keeps members from showing anybody the names in the metrics that the proxy's own user may see.
        var handler = new ViaHeaderHandler(new HttpConnector(tls, proxies: null).CreateHandler());
        _http = new HttpClient(handler) { Timeout = s_timeout };
    }

    public Task HandleAsync(HttpContext context) => context.Request.Path.Value switch
    {
        "/metrics" => ForwardMetricsAsync(context),
        "/health" => WriteHealthAsync(context, _members),
        "/proxy/metrics" => WriteMetricsAsync(context),
        "/proxy/health" => WriteHealthAsync(context, _keys),
        _ => AnswerOtherAsync(context),
    };

    public void Dispose() => _http.Dispose();

    /// <summary>Responds with the metrics of the first member that answers, or with status 500 if none does.</summary>
    private async Task ForwardMetricsAsync(HttpContext context)
    {
        string failure = "no endpoints";
        for (int attempt = 0; attempt < _members.Connection.Endpoints.Count; attempt++)
        {
            try
            {
                Endpoint endpoint = await _members.Connection.Endpoints
                    .NextAsync(new Deadline(_members.Options, s_timeout), context.RequestAborted).ConfigureAwait(false);
                var url = new Uri(endpoint.Address.Uri, "/metrics");
                using HttpResponseMessage answer = await _http.GetAsync(url, context.RequestAborted).ConfigureAwait(false);
                context.Response.StatusCode = (int)answer.StatusCode;
                context.Response.ContentType = answer.Content.Headers.ContentType?.ToString();
                await answer.Content.CopyToAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
                return;
            }
            catch (Exception error) when (error is HttpRequestException or RpcException
                || (error is OperationCanceledException && !context.RequestAborted.IsCancellationRequested))
            {
                failure = error.Message;
            }
        }

        await AnswerAsync(context, StatusCodes.Status500InternalServerError, failure + "\n").ConfigureAwait(false);
    }

    private async Task AnswerOtherAsync(HttpContext context)
    {
        if (!_servesDiagnostics || !context.Request.Path.StartsWithSegments(DiagnosticPages.Root, StringComparison.Ordinal)
            || !await DiagnosticPages.TryAnswerAsync(context).ConfigureAwait(false))
        {
            await AnswerAsync(context, StatusCodes.Status404NotFound, "404 page not found\n").ConfigureAwait(false);
        }
    }

    private async Task WriteMetricsAsync(HttpContext context)
    {
        var text = new ArrayBufferWriter<byte>();
        _metrics.Registry.Write(text);
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        await context.Response.Body.WriteAsync(text.WrittenMemory, context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>
    /// Reports whether a linearizable read works. A refusal for lack of a user or a permission also counts as healthy, because
    /// members check users and permissions only after the quorum has confirmed the read.
    /// </summary>
    private static async Task WriteHealthAsync(HttpContext context, EtcdClient client)
    {
        const string Key = "a";
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        patience.CancelAfter(s_timeout);
        string? reason = null;
        try
        {
            await client.GetAsync(Key, patience.Token).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code != StatusCode.PermissionDenied && error.Kind != EtcdErrorKind.UserNameEmpty)
        {
            reason = $"GET ERROR:{error.Message}";
        }
        catch (EtcdException)
        {
            // The read was refused only for lack of a user or a permission, so the cluster is healthy.
        }
        catch (OperationCanceledException)
        {
            reason = "GET ERROR:context deadline exceeded";
        }

        string body = reason is null ? """{"health":"true","reason":""}"""
            : $$"""{"health":"false","reason":"{{System.Text.Json.JsonEncodedText.Encode(reason)}}"}""" + "\n";
        await AnswerAsync(context, reason is null ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable, body)
            .ConfigureAwait(false);
    }

    private static Task AnswerAsync(HttpContext context, int status, string text)
    {
        byte[] body = Encoding.UTF8.GetBytes(text);
        context.Response.StatusCode = status;
        context.Response.ContentType = Text;
        context.Response.ContentLength = body.Length;
        return context.Response.Body.WriteAsync(body, context.RequestAborted).AsTask();
    }
}
