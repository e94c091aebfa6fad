using Quorate.Transport;
using Quorate.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>Makes plain HTTP requests to a member, with the certificate files and the token of a client.</summary>
internal static class MemberHttp
{
    private const int MaxResponseBytes = 16 * 1024 * 1024;

    /// <exception cref="HttpRequestException">The member cannot be reached, or refuses the request.</exception>
    /// <exception cref="OperationCanceledException">There is no response in time.</exception>
    public static async Task<byte[]> GetAsync(ClusterConnection client, EndpointAddress address, string path,
        CancellationToken cancellation)
    {
        EtcdClientOptions options = client.Options;
        var connector = new HttpConnector((options.Tls as FileTlsOptions)?.Client ?? TlsClient.Default, options.Proxies);
        using var http = new HttpClient(connector.CreateHandler(address.Address, address.ServerName))
        {
            MaxResponseContentBufferSize = MaxResponseBytes,
            Timeout = 2 * options.ConnectTimeout,
        };
        if (client.Token is { Length: > 0 } token)
        {
            http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", token);
        }

        return await http.GetByteArrayAsync(new Uri(address.Uri, path), cancellation).ConfigureAwait(false);
    }
}
