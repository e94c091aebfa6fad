using System.Net;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Chooses and checks the host name that a member announces, so that it matches a name in the member's certificate.
/// </summary>
internal static class CertificateHostName
{
    /// <summary>
    /// Returns a name that the certificate covers and that leads to this host alone. Returns null if there is none.
    /// </summary>
    /// <param name="joined">The hosts of --join.</param>
    /// <param name="last">The name of the last start, which is preferred; null if there is none.</param>
    /// <param name="resolve">Returns the addresses of a name; none if it is unknown.</param>
    public static async Task<string?> ChooseAsync(CertificateNames certificate, IPAddress address, IReadOnlyList<string> joined,
        string? last, Func<string, Task<IPAddress[]>> resolve, Func<IPAddress, bool> isLocal)
    {
        // Prefer fully qualified names, because other hosts may be unable to resolve a name without a domain.
        string[] own = [.. certificate.Names.Select(name => name.Replace("*", Environment.MachineName)).Except(joined)
            .OrderByDescending(name => name.Contains('.'))];

        // If --join has only one name, try it last. It may be a name for all members, which resolves to this host alone only
        // because the others have no address yet.
        IEnumerable<string> names = joined.Count > 1 ? joined.Concat(own) : own.Concat(joined);
        foreach (string name in names.Prepend(last).OfType<string>().Distinct().Where(certificate.Match))
        {
            if (LeadsHereAlone(await resolve(name).ConfigureAwait(false), address, isLocal))
            {
                return name;
            }
        }

        // No name resolves to this host alone, but a new host's name may appear in DNS late. If no name is known from the last
        // start, the certificate covers exactly one of several names in --join, and that name does not resolve yet, take it as
        // this member's.
        return last is null && joined.Count > 1 && joined.Where(certificate.Match).ToArray() is [string only]
            && await resolve(only).ConfigureAwait(false) is [] ? only : null;
    }

    /// <summary>Whether the addresses of a name lead to an address of this host, and to no other host.</summary>
    public static bool LeadsHereAlone(IPAddress[] found, IPAddress address, Func<IPAddress, bool> isLocal) =>
        found.Any(each => each.Equals(address) || each.Equals(LocalAddresses.OfOwnName))
        && found.All(each => each.Equals(address) || isLocal(each));

    /// <summary>
    /// Returns an error if this member's certificate cannot be read, or covers the host of none of these URLs. Returns null if it
    /// covers one, or if names do not matter: TLS is not configured, certificates are not verified, or one of the URLs is not
    /// https.
    /// </summary>
    public static string? GetError(TlsFiles tls, IReadOnlyList<EtcdUrl> urls)
    {
        if (!tls.IsConfigured || tls.TrustsAnyServer || urls.Any(url => url.Scheme != "https"))
        {
            return null;
        }

        try
        {
            var names = CertificateNames.Of(tls.Own.Read().TargetCertificate);
            return urls.Any(url => names.Match(url.Host)) ? null : $"{tls.CertFile}: {names.GetMismatchError(urls[0].Host)}";
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }
}
