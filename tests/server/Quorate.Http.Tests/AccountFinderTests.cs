using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Tls;

namespace Quorate.Http.Tests;

/// <summary>
/// Tests which account a call is charged to. An account is a caller's share of the server's memory and processor time.
/// </summary>
public sealed class AccountFinderTests
{
    private readonly AccountFinder _finder = new(new Accounts()) { UserOfToken = token => token == "valid" ? "ann" : null };

    [Theory]
    [InlineData("token")]
    [InlineData("authorization")]
    [InlineData("grpc-metadata-token")]
    public void All_requests_of_a_user_count_towards_one_share_of_memory_and_CPU_across_connections_and_protocols(string header)
    {
        var head = new RequestHead([new(header, "valid")]);
        Assert.Same(_finder.Accounts.Of("ann"), _finder.Connect(null, null).ChargesOf(head.Token).Account);
        Assert.Same(_finder.Accounts.Of("ann"), AccountOf(new DefaultConnectionContext(), header, "valid"));
    }

    [Fact]
    public void Requests_without_a_valid_auth_token_count_towards_their_connections_share_of_memory_and_CPU()
    {
        DefaultConnectionContext first = new(), second = new();
        Account own = AccountOf(first, "other", "");
        Assert.NotSame(own, AccountOf(first, "token", "valid"));
        Assert.Same(own, AccountOf(first, "token", "forged"));
        Assert.NotSame(own, AccountOf(second, "token", "forged"));
    }

    [Fact]
    public void All_unauthenticated_connections_count_as_one_client_for_memory_and_CPU_limits_if_auth_is_enabled()
    {
        bool isOn = false;
        var finder = new AccountFinder(new Accounts()) { RequiresLogin = () => isOn };
        ConnectionAccounts first = finder.Connect(null, null), second = finder.Connect(null, null);
        Assert.NotSame(first.Own, second.Own);

        isOn = true;
        using X509Certificate2 certificate = Certificate();
        Assert.Same(first.ChargesOf(null).Account, second.ChargesOf("forged").Account);
        Assert.NotSame(first.Own, finder.Connect(HolderOf(certificate), null).Own);

        // A login on a new connection is served although the other connections have used up the memory budget.
        Assert.True(first.Own.Reserve(evict: null).TryAdd(finder.Accounts.Budget.Limit / 5 * 4));
        Assert.True(finder.Connect(null, null).ChargesOf(null).TryAdd(10_000, headroom: 0, isShort: true));
    }

    [Fact]
    [NotUnderWine]
    public void Connections_with_the_same_client_certificate_count_as_one_client_for_memory_and_CPU_limits()
    {
        using X509Certificate2 first = Certificate(), second = Certificate();
        Assert.Same(_finder.Connect(HolderOf(first), null).Own, _finder.Connect(HolderOf(first), null).Own);
        Assert.NotSame(_finder.Connect(HolderOf(first), null).Own, _finder.Connect(HolderOf(second), null).Own);
    }

    private static VerifiedCaller HolderOf(X509Certificate2 certificate) =>
        new(new TlsConnectionFeature { ClientCertificate = certificate }, CallerAuthorities.StandingOfTrusted(certificate));

    private static X509Certificate2 Certificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=ann", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddDays(1));
    }

    private Account AccountOf(DefaultConnectionContext connection, string header, string value)
    {
        var http = new DefaultHttpContext();
        http.Features.Set<IConnectionItemsFeature>(connection);
        http.Request.Headers[header] = value;
        return _finder.ChargesOf(http).Account;
    }
}
