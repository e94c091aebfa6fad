namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>A test certificate, and whether it is valid as a server certificate and as a client certificate.</summary>
/// <param name="AsServer">Whether clients accept it as a server certificate.</param>
/// <param name="AsClient">Whether servers accept it as a client certificate.</param>
/// <param name="Chain">The certificate chain in PEM format.</param>
/// <param name="Key">The private key in PEM format.</param>
public sealed record CertificateKind(string Name, bool AsServer, bool AsClient, string Chain, string Key)
{
    public override string ToString() => Name;
}
