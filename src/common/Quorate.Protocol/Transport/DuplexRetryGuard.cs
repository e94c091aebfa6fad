using System.Net;

namespace Quorate.Protocol.Transport;

/// <summary>
/// Makes a Watch or LeaseKeepAlive call, which streams in both directions, fail if the server refuses its stream, so that the
/// caller opens a new one. .NET's HTTP client would repeat the request by itself, but gRPC's client keeps writing to the first
/// stream. The call would then hang. So the request's content is wrapped to fail when it is sent a second time.
/// </summary>
/// <remarks>Streams are refused by a server that stops, and on a new connection beyond --max-concurrent-streams.</remarks>
internal sealed class DuplexRetryGuard(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    /// <summary>The error of a stream that the server has not processed (RFC 9113 §8.7).</summary>
    public const long RefusedStream = 0x7;

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request is
            {
                Content: { } content,
                RequestUri.AbsolutePath: "/etcdserverpb.Watch/Watch" or "/etcdserverpb.Lease/LeaseKeepAlive",
            })
        {
            request.Content = new SingleUseContent(content) { Headers = { ContentType = content.Headers.ContentType } };
        }

        return base.SendAsync(request, cancellationToken);
    }

    private sealed class SingleUseContent(HttpContent content) : HttpContent
    {
        private int _uses;

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context,
            CancellationToken cancellationToken) => Interlocked.Increment(ref _uses) == 1
                ? content.CopyToAsync(stream, context, cancellationToken)
                : Task.FromException(new HttpProtocolException(RefusedStream, "the member refused the stream", null));

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }

        protected override void Dispose(bool disposing)
        {
            if (disposing)
            {
                content.Dispose();
            }

            base.Dispose(disposing);
        }
    }
}
