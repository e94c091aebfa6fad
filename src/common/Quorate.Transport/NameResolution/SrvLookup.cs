using DnsClient;
using DnsClient.Protocol;

namespace Quorate.Transport.NameResolution;

/// <summary>Looks up SRV records (RFC 2782), with which clients find a cluster and members find each other.</summary>
internal static class SrvLookup
{
    /// <summary>Appends the value of --discovery-srv-name to the name of a service, unless that value is empty.</summary>
    public static string WithSuffix(string service, string suffix) => suffix.Length == 0 ? service : $"{service}-{suffix}";

    /// <summary>Returns the DNS name of a service's records, for example _etcd-client._tcp.example.org.</summary>
    public static string RecordName(string service, string domain) => $"_{service}._tcp.{domain}";

    /// <summary>Queries names until one has records, and returns those by priority. Empty if no name has any.</summary>
    /// <param name="lookup">The DNS client; null for one that uses the system's name servers.</param>
    /// <exception cref="DnsResponseException">No name server has answered.</exception>
    public static async Task<IReadOnlyList<SrvTarget>> QueryAsync(
        IEnumerable<string> names, ILookupClient? lookup, CancellationToken cancellation)
    {
        lookup ??= ResolverSettings.System;
        foreach (string name in names)
        {
            IDnsQueryResponse answer =
                await lookup.QueryAsync(name, QueryType.SRV, cancellationToken: cancellation).ConfigureAwait(false);
            SrvTarget[] targets = [.. answer.Answers.OfType<SrvRecord>().OrderBy(record => record.Priority).Select(ToTarget)];
            if (targets.Length > 0)
            {
                return targets;
            }
        }

        return [];
    }

    private static SrvTarget ToTarget(SrvRecord record) =>
        new(record.Target.Value.TrimEnd('.'), record.Port, record.Priority, record.Weight);
}
