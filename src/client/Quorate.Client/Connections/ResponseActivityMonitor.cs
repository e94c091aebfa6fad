using System.Runtime.CompilerServices;
using Quorate.Protocol.Transport;

namespace Quorate.Client.Connections;

/// <summary>
/// Tells a call whenever bytes of its response arrive. gRPC shows only whole messages, so on a slow link a large one would look
/// like silence.
/// </summary>
internal sealed class ResponseActivityMonitor(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private static readonly AsyncLocal<Observer?> s_observer = new();

    /// <param name="isReading">Gets true when a read of the response begins, and false when it has returned.</param>
    public static TCall Observe<TCall>(Func<TCall> open, Action heard, Action<bool>? isReading = null)
    {
        s_observer.Value = new Observer(heard, isReading);
        try
        {
            return open();
        }
        finally
        {
            s_observer.Value = null;
        }
    }

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        Task<HttpResponseMessage> sending = base.SendAsync(request, cancellationToken);
        return s_observer.Value is { } observer ? ObserveAsync(sending, observer) : sending;
    }

    private static async Task<HttpResponseMessage> ObserveAsync(Task<HttpResponseMessage> sending, Observer observer)
    {
        HttpResponseMessage response = await sending.ConfigureAwait(false);
        HttpContent content = response.Content;
        response.Content = new StreamContent(new Body(await content.ReadAsStreamAsync().ConfigureAwait(false), observer));
        response.Content.Headers.ContentType = content.Headers.ContentType;
        return response;
    }

    private sealed record Observer(Action Heard, Action<bool>? IsReading);

    private sealed class Body(Stream body, Observer observer) : AsyncReadOnlyStream
    {
        /// <summary>
        /// Reports activity. gRPC always has one read pending, so the start of a new read means that the previous one has
        /// received data.
        /// </summary>
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            observer.Heard();
            return observer.IsReading is { } isReading
                ? ReadObservedAsync(buffer, isReading, cancellationToken)
                : body.ReadAsync(buffer, cancellationToken);
        }

        protected override void Dispose(bool disposing)
        {
            body.Dispose();
            base.Dispose(disposing);
        }

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        private async ValueTask<int> ReadObservedAsync(Memory<byte> buffer, Action<bool> isReading,
            CancellationToken cancellation)
        {
            isReading(true);
            int count = await body.ReadAsync(buffer, cancellation).ConfigureAwait(false);
            isReading(false);
            return count;
        }
    }
}
