namespace Quorate.Proxy.Api;

/// <summary>
/// An HTTP handler that lets <see cref="ResponseMemory.Current"/> decide when a member's messages are received. gRPC's client
/// allocates a whole message as soon as it knows the length, so the memory budget has to be checked in a layer below it.
/// </summary>
internal sealed class ResponseBudgetHandler(HttpMessageHandler inner, int maxMessageSize) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (ResponseMemory.Current is { } memory)
        {
            HttpContent content = response.Content;
            response.Content = new StreamContent(
                new BudgetedResponseStream(content.ReadAsStream(CancellationToken.None), memory, maxMessageSize));
            response.Content.Headers.ContentType = content.Headers.ContentType;
        }

        return response;
    }
}
