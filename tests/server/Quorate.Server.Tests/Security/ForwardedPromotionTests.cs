using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Security;

/// <summary>
/// Whose promotions the peer port accepts while authentication is on. Each request names an unknown learner, so a caller that is
/// accepted gets 404.
/// </summary>
[LinuxOnly]
public sealed class ForwardedPromotionTests : IAsyncDisposable
{
    private const string Accepted = "NotFound";
    private const string Referred = "etcdserver: not leader";

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-promote").FullName;
    private readonly Place _place = Place.Find();
    private readonly TestAuthority _authority;
    private readonly X509Certificate2 _ofMember;
    private RunningServer _server = null!;

    public ForwardedPromotionTests()
    {
        _authority = new TestAuthority(_folder);
        _ofMember = _authority.Sign("peer", _place.Address);
    }

    private string[] PeerFiles => [$"--peer-cert-file={_folder}/peer.crt", $"--peer-key-file={_folder}/peer.key"];

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _ofMember.Dispose();
        _authority.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Only_a_member_of_this_cluster_can_name_the_user_and_that_user_needs_the_role_root()
    {
        await StartAsync([.. PeerFiles, $"--peer-trusted-ca-file={_authority.CaFile}", "--peer-skip-client-san-verification"]);
        using X509Certificate2 ofClient = _authority.Sign("root"), ofOtherHost = _authority.Sign("other", host: "other.invalid");

        Assert.Equal(Accepted, await PromoteAsync(_ofMember, "root"));
        Assert.Equal(Accepted, await PromoteAsync(_ofMember, "zoë admin"));
        Assert.Equal(EtcdErrors.PermissionDenied.Message, await PromoteAsync(_ofMember, "app"));
        Assert.Equal(EtcdErrors.UserNotFound.Message, await PromoteAsync(_ofMember, "deleted"));
        Assert.Equal(EtcdErrors.InvalidAuthToken.Message, await PromoteAsync(_ofMember, "root", token: "revoked.1"));
        Assert.Equal(Referred, await PromoteAsync(_ofMember, user: null));
        Assert.Equal(Referred, await PromoteAsync(_ofMember, "root", clusterId: 1));
        Assert.Equal(Referred, await PromoteAsync(ofClient, "root"));
        Assert.Equal(Referred, await PromoteAsync(ofOtherHost, "root"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_peer_port_that_verifies_no_certificates_accepts_no_named_user(bool isGenerated)
    {
        await StartAsync(isGenerated ? ["--peer-auto-tls"] : PeerFiles);

        Assert.Equal(Referred, await PromoteAsync(_ofMember, "root"));
    }

    private async Task StartAsync(string[] flags)
    {
        _server = await RunningServer.StartAsync(_folder, _place, ["--auto-tls", .. flags]);
        InternalRaftRequest[] changes =
        [
            .. ((string[])["root", "zoë admin", "app"]).Select(name =>
                new InternalRaftRequest { AuthUserAdd = new() { Name = name, HashedPassword = "aGFzaA==" } }),
            new() { AuthUserGrantRole = new() { User = "root", Role = "root" } },
            new() { AuthUserGrantRole = new() { User = "zoë admin", Role = "root" } },
            new() { AuthEnable = new() },
        ];
        foreach (InternalRaftRequest change in changes)
        {
            await _server.Member.ProposeAsync(change, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Returns the text of the refusal, or else the status.</summary>
    private async Task<string> PromoteAsync(X509Certificate2 certificate, string? user, string? token = null,
        ulong? clusterId = null)
    {
        var tls = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(certificate, [], offline: true),
            RemoteCertificateValidationCallback = (_, _, _, _) => true,
        };
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = tls, UseProxy = false });
        (string Name, string? Value)[] headers =
        [
            (PeerHeaders.ClusterId, $"{clusterId ?? _server.Member.ClusterId:x}"), ("Authorization", token),
            (PeerHeaders.User, user is null ? null : Uri.EscapeDataString(user)),
        ];
        foreach ((string name, string? value) in headers.Where(header => header.Value is not null))
        {
            http.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
        }

        using HttpResponseMessage response = await http.PostAsync(
            $"https://{new IPEndPoint(_place.Address, _place.PeerPort)}/members/promote/77", null);
        return PeerHeaders.TextOf(response, PeerHeaders.Refusal) is { } refusal
            ? Uri.UnescapeDataString(refusal.Split(' ')[1]) : $"{response.StatusCode}";
    }
}
