using DnsClient;
using DnsClient.Protocol;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>Looks up SRV records (RFC 2782), with which clients find a cluster and members find each other.</summary>
internal static class SrvLookup
{
    /// <summary>Appends the value of --discovery-srv-name to the name of a service, unless that value is empty.</summary>
    public static string WithSuffix(string service, string suffix) => suffix.Length == 0 ? service : $"{service}-{suffix}";

    /// <summary>Returns the DNS name of a service's records, for example _etcd-client._tcp.example.org.</summary>
    public static string RecordName(string service, string domain) => $"_{service}._tcp.{domain}";

    /// <summary>
    /// Queries a name with the search domains until one has records, and returns those by priority. Empty if none has any.
    /// </summary>
    /// <param name="lookup">The DNS client; null for one that uses the system's name servers.</param>
    /// <param name="settings">The search domains and the number of attempts; null for those of this machine.</param>
    /// <exception cref="DnsResponseException">There are no records, and a query got no answer.</exception>
    public static async Task<IReadOnlyList<SrvTarget>> QueryAsync(
        string name, ILookupClient? lookup, ResolverSettings? settings, CancellationToken cancellation)
    {
        settings ??= ResolverSettings.Own;
        var servers = new OrderedNameServers(lookup ?? ResolverSettings.System, settings.Attempts);
        DnsResponseException? failure = null;
        foreach (string fullName in settings.FullNames(name))
        {
            try
            {
                IDnsQueryResponse answer = await servers.QueryAsync(fullName, QueryType.SRV, cancellation).ConfigureAwait(false);
                if (answer.Answers.OfType<SrvRecord>().OrderBy(record => record.Priority).ToArray() is [_, ..] records)
                {
                    return Array.ConvertAll(records, ToTarget);
                }
            }
            catch (DnsResponseException error) when (!cancellation.IsCancellationRequested)
            {
                // A search domain whose name servers are down must not hide the records under another name.
                failure = error;
            }
        }

        return failure is null ? [] : throw failure;
    }

    private static SrvTarget ToTarget(SrvRecord record) =>
        new(record.Target.Value.TrimEnd('.'), record.Port, record.Priority, record.Weight);
}
