using System.Net;
using System.Net.Sockets;
using Quorate.Client;
using Quorate.Client.Connections;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Tells the user of a command for single members that an endpoint's name has several addresses. The command would otherwise
/// seem to have covered all members behind that name.
/// </summary>
internal static class SharedNameWarning
{
    /// <summary>Returns a warning for each such endpoint of the options.</summary>
    /// <param name="limit">How long to wait for the name servers.</param>
    public static async Task<IEnumerable<string>> FindAsync(EtcdClientOptions options, TimeSpan limit)
    {
        var resolver = new EndpointResolver(options);
        return (await Task.WhenAll(options.Endpoints.Distinct().Select(CheckAsync)).ConfigureAwait(false)).OfType<string>();

        async Task<string?> CheckAsync(string endpoint)
        {
            try
            {
                IReadOnlyList<EndpointAddress> found =
                    await resolver.ResolveAsync(endpoint, CancellationToken.None).WaitAsync(limit).ConfigureAwait(false);

                // One host often has an IPv4 and an IPv6 address, as localhost does.
                int count = found.Select(each => each.Address).OfType<IPEndPoint>().CountBy(each => each.AddressFamily)
                    .Select(family => family.Value).DefaultIfEmpty().Max();
                return count < 2 ? null : $"Warning: {found[0].Uri.Host} has {count} addresses, and this command reaches only "
                    + "one of them. To reach every member, add --cluster.";
            }
            catch (Exception error) when (error is SocketException or TimeoutException or ArgumentException)
            {
                // The command's own call to this endpoint reports the error.
                return null;
            }
        }
    }
}
