using System.Net;
using Quorate.Server.Security;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Joining;

/// <summary>Matches the host that a member announces with the names in its certificate.</summary>
internal static class CertifiedHost
{
    /// <summary>
    /// Returns a name that the certificate covers and that leads to this host alone. Returns null if there is none, or if the
    /// certificate covers the address itself.
    /// </summary>
    /// <param name="joined">The hosts of --join.</param>
    /// <param name="resolve">Returns the addresses of a name; none if it is unknown.</param>
    public static async Task<string?> ChooseAsync(CertificateNames certificate, IPAddress address, IReadOnlyList<string> joined,
        Func<string, Task<IPAddress[]>> resolve, Func<IPAddress, bool> isLocal)
    {
        if (certificate.Match(address.ToString()))
        {
            return null;
        }

        // A single name in --join may stand for all members, although only this one has an address yet. So it comes last.
        string[] own = [.. certificate.Names.Select(name => name.Replace("*", Environment.MachineName)).Except(joined)];
        foreach (string name in (joined.Count > 1 ? joined.Concat(own) : own.Concat(joined)).Where(certificate.Match))
        {
            IPAddress[] found = await resolve(name).ConfigureAwait(false);
            if (found.Any(each => each.Equals(address) || each.Equals(LocalAddresses.OfOwnName))
                && found.All(each => each.Equals(address) || isLocal(each)))
            {
                return name;
            }
        }

        return null;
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
