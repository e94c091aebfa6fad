using System.Net;
using Quorate.Server.Security;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Joining;

/// <summary>Matches the host that a member announces with the names in its certificate.</summary>
internal static class CertifiedHost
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
        // Other hosts may not know a name without a domain.
        string[] own = [.. certificate.Names.Select(name => name.Replace("*", Environment.MachineName)).Except(joined)
            .OrderByDescending(name => name.Contains('.'))];

        // A single name in --join may stand for all members, although only this one has an address yet. So it comes last.
        IEnumerable<string> names = joined.Count > 1 ? joined.Concat(own) : own.Concat(joined);
        foreach (string name in names.Prepend(last).OfType<string>().Distinct().Where(certificate.Match))
        {
            IPAddress[] found = await resolve(name).ConfigureAwait(false);
            if (found.Any(each => each.Equals(address) || each.Equals(LocalAddresses.OfOwnName))
                && found.All(each => each.Equals(address) || isLocal(each)))
            {
                return name;
            }
        }

        // The name of a new host may appear late. A certificate for just one of the listed members says which one this is.
        return last is null && joined.Count > 1 && joined.Where(certificate.Match).ToArray() is [string only]
            && await resolve(only).ConfigureAwait(false) is [] ? only : null;
    }

    /// <summary>Returns why other members would refuse the certificate at each of these URLs; null if they would not.</summary>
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
