using Grpc.Core;
using Grpc.Net.Client.Balancer;
using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>Gives a gRPC channel the hosts under a prefix. While the cluster is down, the channel keeps those it has.</summary>
internal sealed class EtcdResolver(EtcdClient client, string prefix, ResolverOptions options, ILogger logger,
    CancellationToken closing) : Resolver
{
    private readonly CancellationTokenSource _disposed = new();
    private readonly RegistrationWatch _watch = new(client, prefix, logger);
    private readonly string _scheme =
        options.ChannelOptions.Credentials == ChannelCredentials.Insecure ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;

    private readonly RegisteredHosts _hosts = new();
    private bool _hasResolved;

    public override void Start(Action<ResolverResult> listener) => _ = Task.Run(async () =>
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(closing, _disposed.Token);
        await new BackgroundLoop($"The discovery of the service {prefix}", logger, client.Options.TimeProvider, client.Denial)
            .RunAsync(stop => FollowAsync(listener, stop), ended.Token).ConfigureAwait(false);
    });

    protected override void Dispose(bool disposing)
    {
        _disposed.Cancel();
        base.Dispose(disposing);
    }

    private async Task FollowAsync(Action<ResolverResult> listener, CancellationToken stop)
    {
        try
        {
            await _watch.FollowAsync(changes =>
            {
                changes.ForEach(change => _hosts.Set(change.Key, change.Address));
                _hasResolved = true;
                listener(Resolve(_hosts.Addresses));
            }, stop).ConfigureAwait(false);
        }
        catch (Exception error) when (!_hasResolved && !_disposed.IsCancellationRequested)
        {
            // The channel's calls wait for the resolver's first result. Report the failure, so that they fail instead of hanging.
            listener(Unavailable($"the hosts under {prefix} cannot be read: {error.Message}"));
            throw;
        }
    }

    private ResolverResult Resolve(IEnumerable<ServiceAddress> hosts)
    {
        BalancerAddress[] addresses = [.. hosts.Where(host => host.Serves(_scheme))
            .Select(host => host.ToHostAndPort(options.DefaultPort)).Distinct().Select(host => new BalancerAddress(host))];
        return addresses.Length > 0 ? ResolverResult.ForResult(addresses)
            : Unavailable($"no host for {_scheme} is registered under {prefix}");
    }

    private static ResolverResult Unavailable(string reason) =>
        ResolverResult.ForFailure(new Status(StatusCode.Unavailable, reason));
}
