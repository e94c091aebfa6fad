using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The CAs of the operating system. On Linux they are read into a list, against which chains are verified as for a CA file.
/// Windows and macOS fetch roots on demand and attach conditions to them, so there the system's verdict counts, as it does for
/// Go.
/// </summary>
internal static class SystemTrust
{
    private const long RefreshMilliseconds = 60_000;

    private static readonly Lock s_lock = new();
    private static TrustAnchors? s_anchors;
    private static long s_readAt;

    /// <summary>
    /// Returns the CAs of a Linux system, and those that the user has added through .NET. They are cached for a minute.
    /// </summary>
    public static TrustAnchors Read()
    {
        lock (s_lock)
        {
            if (s_anchors is null || Environment.TickCount64 - s_readAt > RefreshMilliseconds)
            {
                MissingHomeWorkaround.Ensure();

                // .NET splits the system's bundle into two stores, Root for self-signed certificates and CertificateAuthority for
                // the others, so both are read.
                s_anchors = new TrustAnchors([.. Read(StoreName.Root, StoreLocation.LocalMachine)
                    .Concat(Read(StoreName.CertificateAuthority, StoreLocation.LocalMachine))
                    .Concat(Read(StoreName.Root, StoreLocation.CurrentUser))]);
                s_readAt = Environment.TickCount64;
            }

            return s_anchors;
        }
    }

    /// <summary>Returns why the system has refused a chain that it has built; null if it has accepted it.</summary>
    public static string? GetError(X509Chain? chain)
    {
        const X509ChainStatusFlags Unknown = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
        const X509ChainStatusFlags Unasked =
            X509ChainStatusFlags.RevocationStatusUnknown | X509ChainStatusFlags.OfflineRevocation;
        if (chain is not { ChainElements.Count: > 0 } || chain.ChainStatus.Any(each => (each.Status & Unknown) != 0))
        {
            return CertificatePathBuilder.UnknownAuthority;
        }

        if (chain.ChainElements.SkipLast(1).Select(each => CertificateSignature.GetInsecureAlgorithm(each.Certificate))
            .FirstOrDefault(name => name is not null) is { } insecure)
        {
            return $"cannot verify signature: insecure algorithm {insecure}";
        }

        return chain.ChainStatus.Where(each => (each.Status & ~Unasked) != 0).Select(each => each.Status switch
        {
            X509ChainStatusFlags.NotTimeValid => ParsedCertificate.Expired,
            X509ChainStatusFlags.NotValidForUsage => "certificate specifies an incompatible key usage",
            _ => each.StatusInformation.Trim(),
        }).FirstOrDefault();
    }

    private static X509Certificate2Collection Read(StoreName name, StoreLocation location)
    {
        try
        {
            using var store = new X509Store(name, location, OpenFlags.ReadOnly);
            return store.Certificates;
        }
        catch (Exception error) when (error is CryptographicException or IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
