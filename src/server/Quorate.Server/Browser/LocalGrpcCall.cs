using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Browser;

/// <summary>
/// Passes a call of the client library to this member's gRPC methods without a socket. So it is checked, limited and recorded
/// like any other call. The call never carries a client certificate, so only its token can identify a user.
/// </summary>
internal sealed class LocalGrpcCall : IHttpResponseTrailersFeature, IHttpRequestLifetimeFeature
{
    private readonly DefaultHttpContext _http = new();
    private readonly HttpResponseMessage _response = new() { Version = HttpVersion.Version20 };
    private readonly Pipe _input = new(new PipeOptions(useSynchronizationContext: false));
    private readonly Pipe _output = new(new PipeOptions(useSynchronizationContext: false));
    private readonly CancellationTokenSource _aborted = new();

    public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();

    public CancellationToken RequestAborted { get; set; }

    /// <param name="cancellation">
    /// Aborts the call. The gRPC client cancels this token whenever a call ends early, even after its response has begun.
    /// </param>
    public static HttpResponseMessage Start(HttpRequestMessage request, RequestDelegate serve, Supervisor supervisor,
        CancellationToken cancellation)
    {
        var call = new LocalGrpcCall();
        call.Prepare(request);
        supervisor.Observe("call", Task.Run(
            () => Task.WhenAll(call.SendAsync(request.Content!), call.RunAsync(serve, cancellation)), CancellationToken.None));
        return call._response;
    }

    public void Abort() => _ = _aborted.CancelAsync();

    private void Prepare(HttpRequestMessage request)
    {
        RequestAborted = _aborted.Token;
        _http.Features.Set<IHttpResponseTrailersFeature>(this);
        _http.Features.Set<IHttpRequestLifetimeFeature>(this);
        _http.Request.Method = HttpMethods.Post;
        _http.Request.Scheme = Uri.UriSchemeHttp;
        _http.Request.Path = request.RequestUri!.AbsolutePath;
        _http.Request.ContentType = "application/grpc";
        foreach ((string name, HeaderStringValues values) in request.Headers.NonValidated)
        {
            _http.Request.Headers[name] = values.ToString();
        }

        _http.Request.Body = _input.Reader.AsStream();
        _http.Response.Body = _output.Writer.AsStream();
        _response.RequestMessage = request;
        _response.Content = new StreamContent(_output.Reader.AsStream()) { Headers = { ContentType = new("application/grpc") } };
    }

    private async Task RunAsync(RequestDelegate serve, CancellationToken cancellation)
    {
        await using CancellationTokenRegistration leaving = cancellation.Register(Abort);
        Task serving = serve(_http);
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The gRPC status is normally in the trailers, but a call that fails before its first message has it in the headers.
        foreach ((string name, StringValues values) in Trailers.Count > 0 ? Trailers : _http.Response.Headers)
        {
            _response.TrailingHeaders.TryAddWithoutValidation(name, values.ToString());
        }

        await _output.Writer.CompleteAsync(serving.IsCompletedSuccessfully ? null : new IOException("the call was aborted"));
        await _input.Reader.CompleteAsync();
    }

    private async Task SendAsync(HttpContent content)
    {
        await content.CopyToAsync(_input.Writer.AsStream()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _input.Writer.CompleteAsync();
    }
}
