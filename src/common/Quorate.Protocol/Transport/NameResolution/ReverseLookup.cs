using System.Net;
using DnsClient;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>Finds all names of an IP address. The system's resolver returns only the first.</summary>
internal static class ReverseLookup
{
    private const string ResolverFile = "/etc/resolv.conf";

    /// <summary>Returns the names in the system's hosts file.</summary>
    public static IReadOnlyList<string> InHostsFile(IPAddress address) => InHostsFile(address, ReadLines(
        OperatingSystem.IsWindows() ? Path.Combine(Environment.SystemDirectory, "drivers", "etc", "hosts") : "/etc/hosts"));

    /// <summary>Returns the names and aliases of all lines for the address; see hosts(5).</summary>
    public static IReadOnlyList<string> InHostsFile(IPAddress address, IEnumerable<string> lines) =>
    [
        .. lines.Select(line => line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(words => words.Length > 1 && IPAddress.TryParse(words[0], out IPAddress? listed)
                && listed.MapToIPv6().Equals(address.MapToIPv6()))
            .SelectMany(words => words.Skip(1)),
    ];

    /// <summary>Returns the names in the PTR records; none if no name server responds.</summary>
    public static async Task<IReadOnlyList<string>> QueryAsync(IPAddress address, CancellationToken cancellation)
    {
        try
        {
            IDnsQueryResponse response = await CreateServers()
                .QueryAsync(address.GetArpaName(), QueryType.PTR, cancellation).ConfigureAwait(false);
            return [.. response.Answers.PtrRecords().Select(record => record.PtrDomainName.Original)];
        }
        catch (Exception error) when (error is DnsResponseException or ArgumentException or AggregateException)
        {
            // No name server has answered. The library throws ArgumentException or AggregateException if it finds none at all.
            return [];
        }
    }

    /// <summary>
    /// Creates a new DNS client for each query. A shared one would cache records, which go stale quickly where addresses are
    /// reused, as those of Kubernetes pods are.
    /// </summary>
    private static OrderedNameServers CreateServers()
    {
        var settings = new ResolverSettings(ReadLines(ResolverFile));
        return new(new LookupClient(OperatingSystem.IsWindows() ? ResolverSettings.DetectedOptions : settings.Options),
            settings.Attempts);
    }

    private static string[] ReadLines(string path)
    {
        try
        {
            return File.ReadAllLines(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
