using System.Net;
using System.Net.Sockets;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>Resolves a host name that stands for one or more members.</summary>
internal static class MemberHostResolver
{
    /// <summary>
    /// Returns the addresses of a host in a fixed order, IPv4 first. Throws a <see cref="SocketException"/> if there is none.
    /// </summary>
    public static async Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation) =>
        [.. (await HostLookup.FindAsync(host, cancellation).ConfigureAwait(false))
            .OrderBy(each => (int)each.AddressFamily).ThenBy(each => each.ToString(), StringComparer.Ordinal)];

    /// <summary>
    /// Removes the failures of addresses that no member seems to listen on. A host with both an IPv4 and an IPv6 address may
    /// listen on only one. So if all addresses of one IP version have responded, and they are at least half of all, the failures
    /// of the other version are dropped. If the other version has more addresses, some host has only that version, so its
    /// failures are kept.
    /// </summary>
    /// <param name="results">The result for each address of one name.</param>
    public static IEnumerable<T> WithoutUnused<T>(IEnumerable<T> results, Func<T, bool> isVersion6, Func<T, bool> hasResponded) =>
        results.GroupBy(isVersion6).Any(version => version.All(hasResponded) && 2 * version.Count() >= results.Count())
            ? results.Where(hasResponded) : results;
}
