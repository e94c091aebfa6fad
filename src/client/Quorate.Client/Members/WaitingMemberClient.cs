using System.Net;
using Quorate.Protocol;
using Quorate.Protocol.Transport;

namespace Quorate.Client.Members;

/// <summary>Talks to one host that may be a member which waits with --join. Such members speak only HTTP/1.1.</summary>
/// <param name="serverName">The name that the host's certificate must contain.</param>
internal sealed class WaitingMemberClient(HttpConnector connector, Uri url, EndPoint place, string serverName)
{
    private const int MaxResponseBytes = 64 * 1024;

    /// <summary>Asks why the host waits. Returns null if something else than a waiting member responds.</summary>
    /// <exception cref="HttpRequestException">The host cannot be reached.</exception>
    public async Task<WaitingMember?> DescribeAsync(CancellationToken cancellation) =>
        WaitingMember.FromJson((await SendAsync(HttpMethod.Get, "", cancellation).ConfigureAwait(false)).Text);

    /// <summary>Like <see cref="DescribeAsync"/>, but also returns null if the host does not respond in time.</summary>
    public async Task<WaitingMember?> TryDescribeAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        try
        {
            return await DescribeAsync(limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Asks the host to found a cluster. <see cref="WaitingMember.Path"/> describes the response.</summary>
    public Task<(HttpStatusCode Status, string Text)> FoundAsync(string run, int size, CancellationToken cancellation) =>
        SendAsync(HttpMethod.Post, $"?run={Uri.EscapeDataString(run)}&size={size}", cancellation);

    private async Task<(HttpStatusCode Status, string Text)> SendAsync(HttpMethod method, string query,
        CancellationToken cancellation)
    {
        using var http = new HttpClient(connector.CreateHandler(place, serverName))
        {
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
        using var request = new HttpRequestMessage(method, new Uri(url, WaitingMember.Path + query));
        using HttpResponseMessage response = await http.SendAsync(request, cancellation).ConfigureAwait(false);
        return (response.StatusCode, (await response.Content.ReadAsStringAsync(cancellation).ConfigureAwait(false)).Trim());
    }
}
