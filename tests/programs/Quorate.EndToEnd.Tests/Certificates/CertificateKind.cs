namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>A kind of certificate, and who must accept it.</summary>
/// <param name="AsServer">A client accepts a server with it.</param>
/// <param name="AsClient">A server accepts a client with it.</param>
/// <param name="Chain">What its file holds, in PEM.</param>
/// <param name="Key">Its key in PEM.</param>
public sealed record CertificateKind(string Name, bool AsServer, bool AsClient, string Chain, string Key)
{
    public override string ToString() => Name;
}
