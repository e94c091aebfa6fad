using System.Globalization;
using System.Net;
using DnsClient;

namespace Quorate.Protocol.Transport.NameResolution;

/// <summary>
/// The settings in /etc/resolv.conf (see resolv.conf(5)): name servers, timeout, attempts and search domains. They are
/// needed to query SRV records, because .NET's <c>DnsResolver</c> has no search domains and no timeouts.
/// </summary>
internal sealed class ResolverSettings
{
    private const string Configuration = "/etc/resolv.conf";
    private const int DefaultSeconds = 5;
    private const int DefaultAttempts = 2;
    private const int MostSeconds = 30;
    private const int MostAttempts = 5;
    private const int MostDots = 15;

    private static readonly Lazy<ResolverSettings> s_own =
        new(() => new ResolverSettings(File.Exists(Configuration) ? File.ReadLines(Configuration) : []));

    private static readonly Lazy<ILookupClient> s_system =
        new(() => new LookupClient(File.Exists(Configuration) ? Own.Options : DetectedOptions));

    private readonly List<IPAddress> _servers = [];
    private string[] _domains = [];
    private int _dots = 1;

    public ResolverSettings(IEnumerable<string> lines)
    {
        foreach (string line in lines)
        {
            Apply(line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries));
        }
    }

    /// <summary>The settings of this machine.</summary>
    public static ResolverSettings Own => s_own.Value;

    /// <summary>
    /// A DNS client with the settings of this machine. If /etc/resolv.conf exists, they are passed explicitly, because the DNS
    /// library cannot find them itself on a machine without a network.
    /// </summary>
    public static ILookupClient System => s_system.Value;

    /// <summary>Like <see cref="Options"/>, but with the name servers that the DNS library finds by itself.</summary>
    public static LookupClientOptions DetectedOptions => new() { Retries = 0 };

    /// <summary>How long to wait for the answer of one server.</summary>
    public TimeSpan Timeout { get; private set; } = TimeSpan.FromSeconds(DefaultSeconds);

    /// <summary>The number of queries to each server before it counts as unreachable.</summary>
    public int Attempts { get; private set; } = DefaultAttempts;

    /// <summary>
    /// The settings for the DNS library. Without name servers in the file, one at the loopback address is used. The library
    /// would repeat a query at the same server, so the attempts are left to <see cref="OrderedNameServers"/>.
    /// </summary>
    public LookupClientOptions Options => new([.. _servers.DefaultIfEmpty(IPAddress.Loopback)])
    {
        Timeout = Timeout,
        Retries = 0,
    };

    /// <summary>
    /// Lists the full names to query for a name, in order. A name with a final dot is complete. Any other is tried with each
    /// search domain and as it is; the plain name comes first if it has at least "ndots" dots, and last if not.
    /// </summary>
    public IEnumerable<string> FullNames(string name)
    {
        if (name.EndsWith('.'))
        {
            return [name];
        }

        IEnumerable<string> searched = _domains.Select(domain => $"{name}.{domain}");
        return name.Count(letter => letter == '.') >= _dots ? [name, .. searched] : [.. searched, name];
    }

    private void Apply(string[] words)
    {
        switch (words)
        {
            case ["nameserver", var text, ..] when IPAddress.TryParse(text, out IPAddress? address):
                _servers.Add(address);
                break;
            case ["search" or "domain", .. var domains]:
                // As in the system's resolver, each "search" or "domain" line replaces the earlier ones.
                _domains = [.. domains.Select(domain => domain.TrimEnd('.')).Where(domain => domain.Length > 0)];
                break;
            case ["options", .. var options]:
                foreach (string[] option in options.Select(option => option.Split(':')))
                {
                    if (option is [var name, var value]
                        && int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out int number))
                    {
                        Set(name, number);
                    }
                }

                break;
        }
    }

    /// <summary>Sets an option. Values outside the limits of the system's resolver are replaced by the nearest limit.</summary>
    private void Set(string option, int value)
    {
        switch (option)
        {
            case "ndots":
                _dots = Math.Min(value, MostDots);
                break;
            case "timeout":
                Timeout = TimeSpan.FromSeconds(Math.Clamp(value, 1, MostSeconds));
                break;
            case "attempts":
                Attempts = Math.Clamp(value, 1, MostAttempts);
                break;
        }
    }
}
