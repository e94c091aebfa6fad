using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.ServiceDiscovery;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>Creates a provider for each requested service. All providers read from the same directory.</summary>
internal sealed class EtcdServiceEndpointProviderFactory(ServiceDirectory directory, IOptions<ServiceDiscoveryOptions> options)
    : IServiceEndpointProviderFactory
{
    public bool TryCreateProvider(ServiceEndpointQuery query, [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        provider = new Provider(directory, query, options.Value);
        return true;
    }

    private sealed class Provider(ServiceDirectory directory, ServiceEndpointQuery query, ServiceDiscoveryOptions options)
        : IServiceEndpointProvider
    {
        /// <summary>
        /// The name to look up in the directory. The hosts of a named endpoint such as "_dashboard.catalog" have their keys under
        /// "catalog/dashboard/".
        /// </summary>
        private readonly string _name = query.EndpointName is { Length: > 0 } endpoint ? $"{query.ServiceName}/{endpoint}"
            : query.ServiceName;

        public async ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken)
        {
            if (endpoints.Endpoints.Count > 0)
            {
                // Another provider has already found endpoints. They take precedence, so etcd adds none.
                return;
            }

            (IReadOnlyList<ServiceAddress> hosts, CancellationToken changed) = await directory.FindAsync(_name, cancellationToken)
                .ConfigureAwait(false);
            endpoints.AddChangeToken(new Microsoft.Extensions.Primitives.CancellationChangeToken(changed));
            foreach (ServiceAddress host in WithPreferredScheme(hosts))
            {
                endpoints.Endpoints.Add(ServiceEndpoint.Create(host.ToEndPoint()));
            }
        }

        public ValueTask DisposeAsync() => default;

        /// <summary>
        /// Selects the hosts for the first allowed scheme of the query that any host has registered: "https+http" means the hosts
        /// with https, and those with http only if there are none. An address that was registered without a scheme is included,
        /// with the chosen scheme if there is one.
        /// </summary>
        private IEnumerable<ServiceAddress> WithPreferredScheme(IReadOnlyList<ServiceAddress> hosts)
        {
            if (query.IncludedSchemes.Count == 0 && options.AllowAllSchemes)
            {
                return hosts;
            }

            IReadOnlyList<string> allowed = options.ApplyAllowedSchemes(query.IncludedSchemes);
            return allowed.FirstOrDefault(scheme => hosts.Any(host => host.HasScheme(scheme))) is { } chosen
                ? hosts.Where(host => host.Serves(chosen)).Select(host => host.WithDefaultScheme(chosen)).Distinct()
                : hosts.Where(host => allowed.Any(host.Serves));
        }
    }
}
