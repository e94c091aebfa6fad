using Quorate.Protocol.Transport;

namespace Quorate.Client.Connections;

/// <summary>
/// Tells a call whenever bytes of its response arrive. gRPC shows only whole messages, so on a slow link a large one would look
/// like silence.
/// </summary>
internal sealed class ResponseActivityMonitor(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private static readonly AsyncLocal<Action?> s_heard = new();

    public static TCall Observe<TCall>(Func<TCall> open, Action heard)
    {
        s_heard.Value = heard;
        try
        {
            return open();
        }
        finally
        {
            s_heard.Value = null;
        }
    }

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        Task<HttpResponseMessage> sending = base.SendAsync(request, cancellationToken);
        return s_heard.Value is { } heard ? ObserveAsync(sending, heard) : sending;
    }

    private static async Task<HttpResponseMessage> ObserveAsync(Task<HttpResponseMessage> sending, Action heard)
    {
        HttpResponseMessage response = await sending.ConfigureAwait(false);
        HttpContent content = response.Content;
        response.Content = new StreamContent(new Body(await content.ReadAsStreamAsync().ConfigureAwait(false), heard));
        response.Content.Headers.ContentType = content.Headers.ContentType;
        return response;
    }

    private sealed class Body(Stream body, Action heard) : AsyncReadOnlyStream
    {
        /// <summary>
        /// Reports activity. gRPC always has one read pending, so the start of a new read means that the previous one has
        /// received data.
        /// </summary>
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            heard();
            return body.ReadAsync(buffer, cancellationToken);
        }

        protected override void Dispose(bool disposing)
        {
            body.Dispose();
            base.Dispose(disposing);
        }
    }
}
