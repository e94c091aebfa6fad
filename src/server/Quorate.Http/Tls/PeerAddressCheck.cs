using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The rule that a peer's certificate must be valid for the address from which it connects (spec 06 §10.3). A certificate that
/// lists neither addresses nor DNS names passes.
/// </summary>
internal sealed class PeerAddressCheck
{
    /// <summary>Returns the names of an address in the hosts file. If there are any, DNS is not asked for more.</summary>
    public Func<IPAddress, IReadOnlyList<string>> ReadHostsFile { get; init; } = ReverseLookup.InHostsFile;

    /// <summary>Returns the PTR records of an address.</summary>
    public Func<IPAddress, CancellationToken, Task<IReadOnlyList<string>>> QueryNames { get; init; } = ReverseLookup.QueryAsync;

    /// <summary>
    /// Asks the system's resolver for the name of an address. The resolver has sources besides DNS, such as mDNS.
    /// </summary>
    public Func<string, CancellationToken, Task<IPHostEntry>> ResolveAddress { get; init; } = HostLookup.FindNameAsync;

    public Func<string, CancellationToken, Task<IPAddress[]>> ResolveName { get; init; } = HostLookup.FindAsync;

    /// <summary>Returns the reason why a caller is refused; null if it is accepted.</summary>
    public async Task<string?> GetValidationErrorAsync(
        CallerCertificate certificate, IPAddress caller, CancellationToken cancellation)
    {
        caller = CertificateNames.Unmapped(caller);
        (_, IReadOnlyList<IPAddress> addresses, IReadOnlyList<string> names) = certificate;
        if (addresses.Contains(caller) || (addresses.Count == 0 && names.Count == 0))
        {
            return null;
        }

        if (names.Count == 0)
        {
            return $"x509: certificate is valid for {string.Join(", ", addresses)}, not {caller}";
        }

        if (ReadHostsFile(caller) is { Count: > 0 } listed)
        {
            return Match(names, listed) ? null : await GetForwardErrorAsync(names, caller, cancellation).ConfigureAwait(false);
        }

        // Run the DNS query and the system's resolver concurrently, and accept the first match. Where no name server runs, the
        // query takes its whole timeout, and must not delay the resolver's answer.
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<IReadOnlyList<string>> records = QueryNames(caller, decided.Token);
        Task<string?> resolver = GetResolverErrorAsync(names, caller, decided.Token);
        bool isResolved = await Task.WhenAny(records, resolver).ConfigureAwait(false) == resolver
            && await resolver.ConfigureAwait(false) is null;
        string? error = isResolved || Match(names, await records.ConfigureAwait(false)) ? null
            : await resolver.ConfigureAwait(false);
        await decided.CancelAsync().ConfigureAwait(false);
        return error;
    }

    /// <summary>
    /// Whether one of the certificate's names matches one of the names that were found for the address. Unlike in a server's
    /// certificate, a wildcard stands for any number of labels here.
    /// </summary>
    private static bool Match(IReadOnlyList<string> names, IReadOnlyList<string> reverseNames) =>
        reverseNames.Select(found => found.TrimEnd('.')).Any(found => names.Any(name => name is ['*', '.', ..]
            ? found.EndsWith(name[1..], StringComparison.OrdinalIgnoreCase)
            : found.Equals(name, StringComparison.OrdinalIgnoreCase)));

    private async Task<string?> GetResolverErrorAsync(
        IReadOnlyList<string> names, IPAddress caller, CancellationToken cancellation)
    {
        try
        {
            if (Match(names, [(await ResolveAddress(caller.ToString(), cancellation).ConfigureAwait(false)).HostName]))
            {
                return null;
            }
        }
        catch (SocketException)
        {
            // The address has no name, so only the forward lookup of the certificate's names can still match it.
        }

        return await GetForwardErrorAsync(names, caller, cancellation).ConfigureAwait(false);
    }

    private async Task<string?> GetForwardErrorAsync(
        IReadOnlyList<string> names, IPAddress caller, CancellationToken cancellation)
    {
        // Skip wildcards and empty names below. .NET would resolve an empty name to the addresses of this host.
        string trouble = "";
        foreach (string name in names.Where(name => name is not ("" or ['*', '.', ..])))
        {
            try
            {
                IPAddress[] found = await ResolveName(name, cancellation).ConfigureAwait(false);
                if (found.Select(CertificateNames.Unmapped).Contains(caller))
                {
                    return null;
                }
            }
            catch (SocketException error)
            {
                string reason = error.SocketErrorCode == SocketError.HostNotFound ? "no such host" : error.Message;
                trouble = $" (lookup {name}: {reason})";
            }
        }

        string quoted = string.Join(' ', names.Select(name => $"\"{name}\""));
        return $"tls: \"{caller}\" does not match any of DNSNames [{quoted}]{trouble}";
    }
}
