namespace Quorate.Client.Connections;

/// <summary>
/// Keeps a client's password and token off the plain URLs that members advertise, unless the user has chosen an endpoint without
/// TLS too. Such URLs are common beside one with TLS, and behind a load balancer that terminates TLS.
/// </summary>
internal static class PlainUrlGuard
{
    public const string Refusal = "is not called, because the login would be sent without TLS";

    /// <summary>Whether the client may call a URL that it has learned from the cluster.</summary>
    /// <exception cref="ArgumentException">The URL is malformed.</exception>
    public static bool Allows(ClusterConnection client, string url)
    {
        EtcdClientOptions options = client.Options;
        bool hasLogin = options.User is not null || !string.IsNullOrEmpty(client.Token);
        if (!hasLogin || (options.DiscoveryDomain is null ? options.Endpoints.Any(IsPlain) : client.Endpoints.HasPlain)
            || !IsPlain(url))
        {
            return true;
        }

        options.PlainUrlRefused?.Invoke(EffectiveOptions.WithoutUser(url));
        return false;

        bool IsPlain(string endpoint) => !string.IsNullOrWhiteSpace(endpoint)
            && !FileTlsOptions.ParseEndpoint(EffectiveOptions.WithoutUser(endpoint), options.Tls)
                .UsesTls(hasTlsOptions: options.Tls is not null);
    }
}
