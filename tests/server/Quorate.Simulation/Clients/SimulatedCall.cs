using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Http.Callers;

namespace Quorate.Simulation.Clients;

/// <summary>The context of a call to a member's real services, by a client whose certificate names root.</summary>
internal sealed class SimulatedCall(Account account, CancellationToken cancellation)
    : ClientCall(new CallMemory(account.StartCharges()), timeout: null)
{
    private static readonly Dictionary<object, object> s_state = new()
    {
        ["__HttpContext"] = new DefaultHttpContext { Connection = { ClientCertificate = CreateCertificate() } },
    };

    protected override CancellationToken Aborted => cancellation;

    protected override string MethodCore => "";

    protected override string HostCore => "";

    protected override string PeerCore => "";

    protected override Metadata RequestHeadersCore => Metadata.Empty;

    protected override Metadata ResponseTrailersCore => Metadata.Empty;

    protected override IDictionary<object, object> UserStateCore => s_state;

    public override string? MetadataOf(string name) => null;

    private static X509Certificate2 CreateCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=root", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
    }
}
