using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Diagnostics.Files;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>The certificates that --auto-tls and --peer-auto-tls generate (spec 06 §10.6).</summary>
internal static class SelfSignedCertificate
{
    private const int DaysOfYear = 365;
    private const int SerialBytes = 16;

    /// <summary>
    /// Generates cert.pem and key.pem in a directory, unless both exist already. An empty file, which a power failure can leave,
    /// counts as missing. Returns their paths.
    /// </summary>
    /// <param name="hosts">The IP addresses and DNS names for which the certificate is valid.</param>
    /// <param name="years">The validity in years of 365 days.</param>
    public static (string CertFile, string KeyFile) Ensure(string directory, IEnumerable<string> hosts, long years, EtcdLog log)
    {
        if (years <= 0)
        {
            throw new IOException("selfSignedCertValidity is invalid,it should be greater than 0");
        }

        string certFile = Path.Combine(directory, "cert.pem"), keyFile = Path.Combine(directory, "key.pem");
        if (HasContent(certFile) && HasContent(keyFile))
        {
            return (certFile, keyFile);
        }

        if (years > (DateTimeOffset.MaxValue - DateTimeOffset.UtcNow).Days / DaysOfYear)
        {
            throw new IOException($"--self-signed-cert-validity={years} is too long: no certificate ends after the year 9999");
        }

        CreatePrivateDirectory(Path.GetFullPath(directory));
        DateTimeOffset begin = DateTimeOffset.UtcNow, end = begin.AddDays(years * DaysOfYear);

        // Use the curve P-256. etcd uses P-521, but Windows disables that by default, so clients on Windows could not connect,
        // wherever the member runs.
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = Make(key, hosts, begin, end);
        log.Warn("automatically generate certificates", ("certificate-validity-bound-not-after", end));

        // Delete the old certificate first, and write the new one last, so that a crash leaves none without its own key.
        File.Delete(certFile);
        Write(keyFile, key.ExportECPrivateKeyPem(), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        log.Info("created key file", ("path", keyFile));
        Write(certFile, certificate.ExportCertificatePem(),
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        log.Info("created cert file", ("path", certFile));
        return (certFile, keyFile);
    }

    /// <summary>
    /// Creates a directory that only its owner can access, and its parents in the same way; at the first start, the data
    /// directory is one of them. .NET would apply the mode only to the last directory.
    /// </summary>
    private static void CreatePrivateDirectory(string path)
    {
        if (Directory.Exists(path))
        {
            return;
        }

        if (Path.GetDirectoryName(path) is { } parent)
        {
            CreatePrivateDirectory(parent);
        }

        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
        }
        else
        {
            Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }
    }

    private static X509Certificate2 Make(ECDsa key, IEnumerable<string> hosts, DateTimeOffset begin, DateTimeOffset end)
    {
        var request = new CertificateRequest("O=etcd", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509KeyUsageExtension(
            X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.KeyEncipherment | X509KeyUsageFlags.CrlSign, critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(CertificateTrust.ServerUsage)],
            critical: false));

        // Mark the certificate as its own authority, so that clients can use the file as their list of trusted authorities.
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: true, false, 0,
            critical: true));
        var names = new SubjectAlternativeNameBuilder();
        foreach (string host in hosts)
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        request.CertificateExtensions.Add(names.Build());
        byte[] serial = RandomNumberGenerator.GetBytes(SerialBytes);

        // DER requires a positive number without a leading zero byte.
        serial[0] = (byte)((serial[0] & 0x7f) | 0x40);
        return request.Create(request.SubjectName, X509SignatureGenerator.CreateForECDsa(key), begin, end, serial);
    }

    private static bool HasContent(string path) => new FileInfo(path) is { Exists: true, Length: > 0 };

    private static void Write(string path, string text, UnixFileMode mode)
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = mode;
        }

        using var file = new FileStream(path, options);
        file.Write(Encoding.ASCII.GetBytes($"{text}\n"));
        FileSync.Run(file);
    }
}
