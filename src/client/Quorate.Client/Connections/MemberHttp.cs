using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client.Receiving;
using Quorate.Protocol.Observing;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>
/// Reads a member's HTTP documents, with the certificate files and the token of a client. It asks through gRPC, because the
/// endpoint may serve nothing else, and uses plain HTTP only for servers without that method.
/// </summary>
internal static class MemberHttp
{
    private const int MaxResponseBytes = 16 * 1024 * 1024;

    /// <summary>Returns a document from the first address of an endpoint that serves it; null if none does.</summary>
    public static async Task<byte[]?> TryGetAsync(ClusterConnection client, string endpoint, string path,
        CancellationToken cancellation)
    {
        IReadOnlyList<EndpointAddress> addresses;
        try
        {
            addresses = await new EndpointResolver(client.Options).ResolveAsync(endpoint, cancellation).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return null;
        }

        foreach (EndpointAddress address in addresses)
        {
            try
            {
                return await GetAsync(client, address, path, cancellation).ConfigureAwait(false);
            }
            catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
            {
                cancellation.ThrowIfCancellationRequested();
            }
        }

        return null;
    }

    /// <exception cref="HttpRequestException">The member cannot be reached, or refuses the request.</exception>
    /// <exception cref="OperationCanceledException">There is no response in time.</exception>
    public static async Task<byte[]> GetAsync(ClusterConnection client, EndpointAddress address, string path,
        CancellationToken cancellation)
    {
        EtcdClientOptions options = client.Options;
        var connector = new HttpConnector((options.Tls as FileTlsOptions)?.Client ?? TlsClient.Default, options.Proxies);
        if (await CallAsync(client, connector, address, path, cancellation).ConfigureAwait(false) is { } document)
        {
            return document.Status == (int)HttpStatusCode.OK ? document.Body.ToByteArray()
                : throw new HttpRequestException($"{path} has status {document.Status}", null, (HttpStatusCode)document.Status);
        }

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

    /// <summary>Returns null if the server lacks the method.</summary>
    private static async Task<DocumentGetResponse?> CallAsync(ClusterConnection client, HttpConnector connector,
        EndpointAddress address, string path, CancellationToken cancellation)
    {
        using var channel =
            new GuardedChannel(address.Uri, connector.CreateHandler(address.Address, address.ServerName), MaxResponseBytes);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(2 * client.Options.ConnectTimeout);
        Metadata headers = client.Token is { Length: > 0 } token ? [new("token", token)] : [];
        try
        {
            return await new Documents.DocumentsClient(channel.Calls)
                .DocumentGetAsync(new DocumentGetRequest { Path = path }, headers, cancellationToken: limit.Token)
                .ConfigureAwait(false);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
        {
            return null;
        }
        catch (RpcException error)
        {
            limit.Token.ThrowIfCancellationRequested();
            throw new HttpRequestException(error.Status.Detail, error,
                ClusterConnection.IsStale(error.Status.Detail) ? HttpStatusCode.Unauthorized : null);
        }
    }
}
