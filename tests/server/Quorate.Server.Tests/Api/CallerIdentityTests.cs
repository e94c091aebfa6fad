using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

public sealed class CallerIdentityTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a");

    [Theory]
    [InlineData("ann", false, false)]
    [InlineData("ann", false, true)]
    [InlineData("", false, false)]
    [InlineData("spiffe://corp/without-user", true, false)]
    public void An_external_caller_that_was_identified_before_authentication_was_disabled_is_refused(string name, bool isUri,
        bool hasToken)
    {
        Apply(new() { AuthUserAdd = new() { Name = "ann", HashedPassword = "aGFzaA==" } });
        Apply(new() { AuthUserAdd = new() { Name = "root", HashedPassword = "aGFzaA==" } });
        Apply(new() { AuthUserGrantRole = new() { User = "root", Role = "root" } });
        Apply(new() { AuthEnable = new() });
        var http = new DefaultHttpContext();
        http.Features.Set<ITlsConnectionFeature>(
            new VerifiedCaller(tls: null, new(new(name, isUri)) { IsExternal = true, IsOnlyExternal = true }));
        if (hasToken)
        {
            object login = Apply(new() { Authenticate = new() { Name = name, SimpleToken = "abcdefghijklmnop" } });
            http.Request.Headers["Grpc-Metadata-token"] = ((AuthenticateResponse)login).Token;
        }

        var services = new ServiceContext(_cluster[0].Running, new ApiOptions { MayHaveExternalCas = true });
        using var call = new GatewayCallContext(http, Protocol.Auth.AuthenticateMethod, services.AccountFinder.ChargesOf(http),
            timeout: null, CancellationToken.None);
        AuthInfo? caller = _cluster.Wait(services.Identity.IdentifyAsync(call).AsTask());
        AuthStore auth = services.Member.Auth;

        Apply(new() { AuthDisable = new(), Header = auth.HeaderOfRoot() });

        Assert.True(services.Identity.MustCheck(call));
        AssertRefused(() => auth.CheckRange(caller, Bytes("k"), Bytes("")));
        AssertRefused(() => _cluster.Wait(services.Identity.IdentifyAsync(call).AsTask()));
    }

    private static void AssertRefused(Action check) =>
        Assert.Equal(ExternalCallerRefusal.Error.Message, Assert.Throws<EtcdException>(check).Message);

    private object Apply(InternalRaftRequest request) =>
        _cluster.Wait(_cluster[0].Running.ProposeAsync(request, CancellationToken.None).AsTask());
}
