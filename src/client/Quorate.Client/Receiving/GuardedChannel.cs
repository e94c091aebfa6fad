using System.Net.Http.Headers;
using Grpc.Core;
using Grpc.Net.Client;

namespace Quorate.Client.Receiving;

/// <summary>A gRPC channel that survives a message which does not fit into memory. The product creates no other kind.</summary>
/// <remarks>
/// Grpc.Net.Client 2.85 reads each message into a buffer of 4 KiB from <c>ArrayPool.Shared</c>. For a larger message, it returns
/// that buffer and rents another. If this runs out of memory, its clean-up returns the first buffer a second time. The pool then
/// lends one array to two users anywhere in the process, who overwrite each other's data, such as the key and value of a put.
/// So gRPC's reader never sees such a message: <see cref="MessageDivertingStream"/> receives it, and passes on a placeholder,
/// which <see cref="PlaceholderResolvingInvoker"/> exchanges for the message when gRPC parses it. Once the library is fixed, only
/// the proxy needs this, for its <see cref="IResponseBudget"/>.
/// </remarks>
internal sealed class GuardedChannel : IDisposable
{
    private readonly GrpcChannel _channel;

    /// <param name="handler">Sends the requests. It is disposed with the channel.</param>
    /// <param name="findBudget">Returns the budget for the call that the current asynchronous flow starts, if it has one.</param>
    /// <param name="freesBuffers">See <see cref="EtcdClientOptions.FreesBuffers"/>.</param>
    public GuardedChannel(Uri address, HttpMessageHandler handler, int? maxReceiveBytes, int? maxSendBytes = null,
        Func<IResponseBudget?>? findBudget = null, bool freesBuffers = true)
    {
        var diverted = new DivertedMessages { FreesBuffers = freesBuffers };
        _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            HttpHandler = new DivertingHandler(handler, diverted, maxReceiveBytes ?? int.MaxValue, findBudget),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = maxReceiveBytes,
            MaxSendMessageSize = maxSendBytes,

            // No LoggerFactory: gRPC would log several lines for each failed attempt, and this client retries many of them.
        });
        Calls = new PlaceholderResolvingInvoker(_channel.CreateCallInvoker(), diverted);
    }

    public CallInvoker Calls { get; }

    public void Dispose() => _channel.Dispose();

    private sealed class DivertingHandler(HttpMessageHandler inner, DivertedMessages diverted, int maxBytes,
        Func<IResponseBudget?>? findBudget) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
            CancellationToken cancellationToken)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            HttpContent content = response.Content;
            Stream body = content.ReadAsStream(CancellationToken.None);
            response.Content = new StreamContent(
                new MessageDivertingStream(body, response.Headers, diverted, maxBytes, findBudget?.Invoke()));
            if (content.Headers.NonValidated.TryGetValues("Content-Type", out HeaderStringValues type))
            {
                response.Content.Headers.TryAddWithoutValidation("Content-Type", type.ToString());
            }

            return response;
        }
    }
}
