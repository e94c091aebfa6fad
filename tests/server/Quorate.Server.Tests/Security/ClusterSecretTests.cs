using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Replication;

namespace Quorate.Server.Tests.Security;

/// <summary>Whom a member with a cluster secret accepts and refuses.</summary>
[LinuxOnly]
public sealed class ClusterSecretTests : IDisposable
{
    private static readonly TimeSpan s_year = TimeSpan.FromDays(365);

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-secret").FullName;
    private readonly ClusterSecret _secret = ClusterSecret.Create(DateTimeOffset.UtcNow, s_year, [], []);
    private readonly Place _place = Place.Find();

    public ClusterSecretTests() => File.WriteAllText(SecretFile, _secret.Export());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string SecretFile => Path.Combine(_directory, "secret");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_port_accepts_only_valid_certificates_of_its_own_current_CAs(bool isPeerPort)
    {
        const string Unknown = "unknown certificate authority";
        await using RunningServer server = await StartAsync();
        int port = isPeerPort ? _place.PeerPort : _place.ClientPort;
        CertificateAuthority Own(ClusterSecret secret) => isPeerPort ? secret.Peers : secret.Clients;
        ClusterSecret stranger = ClusterSecret.Create(DateTimeOffset.UtcNow, s_year, [], []);

        await server.AssertRejectsAsync(port, "certificate required", "didn't provide a certificate");
        await server.AssertRejectsAsync(port, Unknown, "CN=stranger", Issue(Own(stranger), "stranger"));
        await server.AssertRejectsAsync(port, Unknown, "CN=root", Issue(isPeerPort ? _secret.Clients : _secret.Peers, "root"));
        await server.AssertRejectsAsync(port, "expired certificate", "has expired", Issue(Own(_secret), "late", days: -1));

        ClusterSecret next = _secret.Rotate(DateTimeOffset.UtcNow, s_year);
        File.WriteAllText(SecretFile, next.Export());
        await server.ConnectAsync(port, Issue(Own(_secret), "old"));
        File.WriteAllText(SecretFile, next.Retire().Export());
        await server.AssertRejectsAsync(port, Unknown, "CN=old", Issue(Own(_secret), "old"));
        await server.ConnectAsync(port, Issue(Own(next), "new"));
    }

    [Fact]
    public async Task A_certificate_works_only_while_its_user_exists()
    {
        await using RunningServer server = await StartAsync();
        Assert.True(server.Member.Auth.IsEnabled);
        await using EtcdClient root = Connect("root"), app = Connect("app"), nameless = Connect(user: null);

        await root.AddUserAsync("app", "password", Token);
        Assert.Single(await app.ListMembersAsync(Token));
        await root.DeleteUserAsync("app", Token);

        Assert.Equal(EtcdErrorKind.PermissionDenied, await RefusalAsync(app));
        Assert.Equal(EtcdErrorKind.UserNameEmpty, await RefusalAsync(nameless));

        static async Task<EtcdErrorKind> RefusalAsync(EtcdClient client) =>
            (await Assert.ThrowsAsync<EtcdException>(() => client.ListMembersAsync(Token))).Kind;
    }

    [Fact]
    public async Task An_open_connection_delays_the_retirement_of_its_CA_and_is_closed_by_it()
    {
        await using RunningServer server = await StartAsync();
        await using EtcdClient root = Connect("root", daysOld: 360);
        await root.PutAsync("a", "b", Token);
        await server.ConcernAsync(ConcernKind.CertificateExpiring, "with which root connects expires at");

        ClusterSecret next = _secret.Rotate(DateTimeOffset.UtcNow, s_year);
        File.WriteAllText(SecretFile, next.Export());
        await server.ConcernAsync(ConcernKind.SecretRotation, "still used by root at 127.");
        File.WriteAllText(SecretFile, next.Retire().Export());

        await Eventually.HoldsAsync(async () => await Record.ExceptionAsync(() => root.GetAsync("a", Token))
            is EtcdException error && error.Message.Contains("unknown certificate authority", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_retirement_closes_the_connections_that_a_member_has_dialed_to_a_peer_with_issued_files()
    {
        CertificateWithKey issued =
            _secret.Peers.Issue(new Identity("go", User: null) { Hosts = ["go"] }, DateTimeOffset.UtcNow, s_year);
        string path = Path.Combine(_directory, "peer.pem");
        File.WriteAllText(path, CertificateWithKey.ToPem(issued.Chain) + issued.Key);
        await using RunningServer peer = await RunningServer.StartAsync(_directory, _place, $"--cert-file={path}",
            $"--key-file={path}", "--peer-auto-tls");
        var options = new EtcdOptions(new Dictionary<string, string> { ["cluster-secret"] = SecretFile });
        TlsFiles tls = new TlsSettingsFactory(options, peer.Log.Log).Peers;
        using var socket = new TcpClient($"{_place.Address}", _place.ClientPort);
        await using Stream dialed = await tls.CreateClient().ConnectAsync(socket.GetStream(), "go", Token);
        ClusterSecret next = _secret.Rotate(DateTimeOffset.UtcNow, s_year);

        Assert.Empty(tls.Callers!.CloseUntrusted(new(next.Peers.Anchors)));
        Assert.Equal("go", Assert.Single(tls.Callers.CloseUntrusted(new(next.Retire().Peers.Anchors))).Owner);
        Assert.False(socket.Connected);
    }

    [Fact]
    public async Task A_client_that_is_refused_as_expired_is_named()
    {
        await using RunningServer server = await StartAsync();

        await server.AssertRejectsAsync(_place.ClientPort, "expired certificate", "CN=late", Issue(_secret.Clients, "late", -1));

        await server.ConcernAsync(ConcernKind.CertificateExpiring, "with which late connects expired at");
    }

    [Fact]
    public async Task A_member_that_had_a_secret_opens_its_peer_port_only_after_a_start_that_allowed_http()
    {
        string http = $"--listen-peer-urls=http://{_place.Address}:{_place.PeerPort}";
        await (await StartAsync()).DisposeAsync();

        Assert.Contains("Add --cluster-secret",
            (await Assert.ThrowsAsync<BootstrapException>(() => RunAsync(http, "--auto-tls"))).Message);

        await RunAsync(http, $"--cluster-secret={SecretFile}", "--cluster-secret-allow-http");
        await RunAsync(http, "--auto-tls");

        async Task RunAsync(params string[] flags) =>
            await (await RunningServer.StartAsync(_directory, _place, flags)).DisposeAsync();
    }

    [Theory]
    [InlineData("--join=a", "https", "http", true)]
    [InlineData("--join=a", "http", "http", false)]
    [InlineData("--join=a --peer-auto-tls", "https", "https", false)]
    [InlineData("--join=a --listen-peer-urls=http://127.0.0.1:1", "https", "http", false)]
    [InlineData("--name=behind-a-sidecar", "https", "http", false)]
    public void Without_a_record_of_a_secret_only_a_listener_that_join_chose_must_keep_TLS(string flags, string stored,
        string listener, bool isRefused)
    {
        var guard = new PeerTlsDowngradeGuard(EtcdOptions.FromCommandLine([$"--data-dir={_directory}", .. flags.Split(' ')],
            new Dictionary<string, string>()));

        Exception? error = Record.Exception(() => guard.Check([$"{stored}://a:1"], [EtcdUrl.Parse($"{listener}://a:1")]));

        Assert.Equal(isRefused ? typeof(BootstrapException) : null, error?.GetType());
    }

    [Fact]
    public async Task A_cluster_with_keys_keeps_authentication_disabled_and_reports_that()
    {
        await using (await StartAsync())
        {
            await using EtcdClient root = Connect("root");
            await root.PutAsync("a", "b", Token);
            await root.DisableAuthAsync(Token);
        }

        await using RunningServer server = await StartAsync();

        await server.ConcernAsync(ConcernKind.Unprotected, "Authentication is disabled");
    }

    [Theory]
    [InlineData("--cluster-secret=s --cert-file=a --peer-auto-tls", "remove --cert-file, --peer-auto-tls")]
    [InlineData("--cluster-secret=s --client-cert-auth=false", "remove --client-cert-auth")]
    [InlineData("--cluster-secret=s --listen-peer-urls=http://127.0.0.1:1", "needs https URLs in --listen-peer-urls.")]
    [InlineData("--cluster-secret=s --join=http://a:1", "needs https URLs in --join.")]
    [InlineData("--cluster-secret=s --cluster-secret-cert-lifetime=1s", "at least 3s")]
    [InlineData("--cluster-secret=", "--cluster-secret is empty")]
    [InlineData("--cluster-secret-hosts=a", "--cluster-secret-hosts needs --cluster-secret")]
    public void A_conflict_with_the_secret_names_its_flags(string flags, string message) => Assert.Contains(message,
        Assert.Throws<OptionsException>(() =>
            EtcdOptions.FromCommandLine(flags.Split(' '), new Dictionary<string, string>()).Validate()).Message);

    [Theory]
    [InlineData(false, "", "ETCD_CLUSTER_SECRET is empty")]
    [InlineData(true, "s", "ignored beside --config-file")]
    public void A_secret_that_would_be_ignored_prevents_the_start(bool hasFile, string variable, string message)
    {
        string path = Path.Combine(_directory, "etcd.yml");
        File.WriteAllText(path, "name: a");
        var environment = new Dictionary<string, string> { ["ETCD_CLUSTER_SECRET"] = variable };

        Assert.Contains(message, Assert.Throws<OptionsException>(() =>
            EtcdOptions.FromCommandLine(hasFile ? [$"--config-file={path}"] : [], environment)).Message);
    }

    [Theory]
    [InlineData("cluster-secret:")]
    [InlineData("cluster-secret: ''")]
    [InlineData("cluster_secret: s")]
    [InlineData("name: a\n---\ncluster-secret: s")]
    [InlineData("security:\n  cluster-secret: s")]
    public void A_configuration_file_cannot_lose_its_secret_silently(string text)
    {
        string path = Path.Combine(_directory, "etcd.yml");
        File.WriteAllText(path, text);

        Assert.Contains("would be ignored", Assert.Throws<OptionsException>(() =>
            EtcdOptions.FromCommandLine([$"--config-file={path}"], new Dictionary<string, string>())).Message);
    }

    [Fact]
    public void A_secret_that_is_given_instead_of_its_path_is_not_logged()
    {
        Assert.Equal(["--cluster-secret", "***"], Secrets.Hide(["--cluster-secret", _secret.Export()]));
        Assert.Equal(["peer-ca:", "***"], Secrets.Hide(_secret.Export().Split())[^2..]);
        Assert.Equal("***", Secrets.Hide("ETCD_ANYTHING", _secret.Export()));
    }

    private static X509Certificate2 Issue(CertificateAuthority issuer, string name, int days = 1)
    {
        CertificateWithKey issued = issuer.Issue(new Identity(name, name), DateTimeOffset.UtcNow.AddDays(days) - s_year, s_year);
        return X509Certificate2.CreateFromPem(issued.Certificate.ExportCertificatePem(), issued.Key);
    }

    private Task<RunningServer> StartAsync() =>
        RunningServer.StartAsync(_directory, _place, $"--cluster-secret={SecretFile}", "--bcrypt-cost=4");

    private EtcdClient Connect(string? user, int daysOld = 0)
    {
        string path = Path.Combine(_directory, $"{user}.profile");

        // A profile never falls back to plain HTTP.
        File.WriteAllText(path, ClientProfile.Export([$"http://{_place.Address}:{_place.ClientPort}"], _secret.Clients,
            _secret.Clients.Issue(new Identity("test", user), DateTimeOffset.UtcNow.AddDays(-daysOld), s_year)));
        return new EtcdClient($"profile={path};callTimeout=1m");
    }
}
