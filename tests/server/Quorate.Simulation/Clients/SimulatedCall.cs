using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Simulation.Clients;

/// <summary>The context of a call to a member's real services, by a client whose certificate names root.</summary>
internal sealed class SimulatedCall(Account account, CancellationToken cancellation)
    : ClientCall(new CallMemory(account.StartCharges()), timeout: null)
{
    private static readonly Dictionary<object, object> s_state = new()
    {
        ["__HttpContext"] = CreateContext(),
    };

    protected override CancellationToken Aborted => cancellation;

    protected override string MethodCore => "";

    protected override string HostCore => "";

    protected override string PeerCore => "";

    protected override Metadata RequestHeadersCore => Metadata.Empty;

    protected override Metadata ResponseTrailersCore => Metadata.Empty;

    protected override IDictionary<object, object> UserStateCore => s_state;

    public override string? MetadataOf(string name) => null;

    private static DefaultHttpContext CreateContext()
    {
        var http = new DefaultHttpContext();
        http.Features.Set<ITlsConnectionFeature>(new VerifiedCaller(tls: null, new(new CertifiedName("root", IsUri: false))));
        return http;
    }
}
