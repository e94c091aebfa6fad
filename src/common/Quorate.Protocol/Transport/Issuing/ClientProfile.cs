using System.Net.Security;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>
/// A file with all that a client needs: endpoints, CAs, its certificate and its key. It may be replaced while the program runs,
/// and is then reloaded.
/// </summary>
/// <exception cref="IOException">The file is unreadable or invalid.</exception>
internal sealed class ClientProfile(string path) : ICertificateSource
{
    private const string Kind = "profile";
    private const string EndpointSection = "endpoints";
    private const string CaSection = "ca";
    private const string CertificateSection = "certificate";

    private readonly ReloadingFile<Content> _file = new(path, (content, _) => Parse(new SectionedPemFile(path, content, Kind)));

    public string Path { get; } = path;

    public IReadOnlyList<string> Endpoints => _file.Read().Endpoints;

    public CertificateTrust Trust => CertificateTrust.Of(() => _file.Read().Anchors);

    public IOException? Error => _file.Error;

    /// <summary>Returns the content of a profile, with the private key.</summary>
    public static string Export(IEnumerable<string> endpoints, CertificateAuthority issuer, CertificateWithKey credential) =>
        SectionedPemFile.Write(Kind, "Credentials for an etcd cluster. Keep this file private. You may edit the endpoints.",
        [
            (EndpointSection, string.Join(',', endpoints)), (CaSection, CertificateWithKey.ToPem(issuer.Anchors.Certificates)),
            (CertificateSection, CertificateWithKey.ToPem(credential.Chain)), ($"{CertificateSection}-key", credential.Key),
        ]);

    public SslStreamCertificateContext Read() => _file.Read().Context;

    private static Content Parse(SectionedPemFile file)
    {
        string[] endpoints = file.Text(EndpointSection).Split([',', ' ', '\t', '\n'], StringSplitOptions.RemoveEmptyEntries);
        CertificateWithKey credential = file.CertificateWithKey(CertificateSection);
        return new Content(endpoints.Length > 0 ? endpoints : throw file.Damaged(EndpointSection),
            new TrustAnchors(file.Certificates(CaSection)),
            CertificateContexts.Create(credential.Chain, credential.Key, announced: null));
    }

    private sealed record Content(string[] Endpoints, TrustAnchors Anchors, SslStreamCertificateContext Context);
}
