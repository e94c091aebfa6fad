using DnsClient;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>
/// Queries name servers in their configured order, as the system's resolver does. The DNS library would pick one at random, and
/// query the next even after NXDOMAIN. A server that fails is queried last in this object's later lookups.
/// </summary>
/// <param name="lookup">A client that does not repeat queries, so that a dead server costs one timeout before the next.</param>
/// <param name="attempts">The number of rounds over all servers.</param>
internal sealed class OrderedNameServers(ILookupClient lookup, int attempts)
{
    private readonly List<NameServer> _servers = [.. lookup.NameServers];

    /// <summary>Returns the first answer that has records or denies them. If all servers fail, the last one decides.</summary>
    /// <exception cref="DnsResponseException">The last server has not answered.</exception>
    public async Task<IDnsQueryResponse> QueryAsync(string name, QueryType type, CancellationToken cancellation)
    {
        for (int left = _servers.Count * attempts; left > 1; left--)
        {
            try
            {
                IDnsQueryResponse answer = await AskFirstAsync().ConfigureAwait(false);
                if (answer.Header.ResponseCode is DnsHeaderResponseCode.NoError or DnsHeaderResponseCode.NotExistentDomain)
                {
                    return answer;
                }
            }
            catch (DnsResponseException) when (!cancellation.IsCancellationRequested)
            {
                // The next server may answer.
            }

            _servers.Add(_servers[0]);
            _servers.RemoveAt(0);
        }

        return await AskFirstAsync().ConfigureAwait(false);

        Task<IDnsQueryResponse> AskFirstAsync() =>
            lookup.QueryServerAsync(_servers.Take(1).ToArray(), name, type, cancellationToken: cancellation);
    }
}
