using System.Net;
using System.Net.Sockets;

namespace Quorate.Http.Tls;

/// <summary>The rule that a peer's certificate must be valid for the address from which it connects (spec 06 §10.3).</summary>
internal static class CallerAddressRule
{
    /// <summary>Returns the reason why a caller is refused; null if it is accepted.</summary>
    public static async Task<string?> GetValidationErrorAsync(
        CallerCertificate certificate, IPAddress caller, CancellationToken cancellation)
    {
        caller = caller.IsIPv4MappedToIPv6 ? caller.MapToIPv4() : caller;
        (_, IReadOnlyList<IPAddress> addresses, IReadOnlyList<string> names) = certificate;
        if (addresses.Contains(caller) || (addresses.Count == 0 && names.Count == 0))
        {
            return null;
        }

        if (names.Count == 0)
        {
            return $"x509: certificate is valid for {string.Join(", ", addresses)}, not {caller}";
        }

        if (await IsCalledAsync(caller, names, cancellation).ConfigureAwait(false))
        {
            return null;
        }

        string trouble = "";
        foreach (string name in names.Where(name => !name.StartsWith("*.", StringComparison.Ordinal)))
        {
            try
            {
                IPAddress[] found = await Dns.GetHostAddressesAsync(name, cancellation).ConfigureAwait(false);
                if (found.Contains(caller))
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

    /// <summary>Whether the DNS name of the address matches one of the names, which may have wildcards.</summary>
    private static async Task<bool> IsCalledAsync(IPAddress caller, IReadOnlyList<string> names, CancellationToken cancellation)
    {
        try
        {
            IPHostEntry entry = await Dns.GetHostEntryAsync(caller.ToString(), cancellation).ConfigureAwait(false);
            string found = entry.HostName.TrimEnd('.');
            return names.Any(name => name.StartsWith("*.", StringComparison.Ordinal)
                ? found.EndsWith(name[1..], StringComparison.OrdinalIgnoreCase)
                : string.Equals(found, name, StringComparison.OrdinalIgnoreCase));
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
