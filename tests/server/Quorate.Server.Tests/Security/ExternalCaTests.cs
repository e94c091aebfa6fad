using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Hosting.Certificates;

namespace Quorate.Server.Tests.Security;

/// <summary>External client CAs in a cluster secret, and the end of connections with short-lived certificates.</summary>
[LinuxOnly]
public sealed class ExternalCaTests : IDisposable
{
    private const string Unknown = "unknown certificate authority";
    private const string Pod = "spiffe://corp/ns/pay/sa/api";

    private static readonly TimeSpan s_year = TimeSpan.FromDays(365);

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-external").FullName;
    private readonly Place _place = Place.Find();
    private readonly ExternalIssuer _company;
    private readonly ClusterSecret _secret;

    public ExternalCaTests()
    {
        _company = new ExternalIssuer(_directory, uriDomain: "corp");
        _secret = ClusterSecret.Create(Now, s_year, [], []).WithExternal([_company.Certificate], Now);
        Save(_secret);
        File.WriteAllText(CaFile, CertificateWithKey.ToPem(_secret.Clients.Anchors.Certificates));
    }

    private static DateTimeOffset Now => DateTimeOffset.UtcNow;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string SecretFile => Path.Combine(_directory, "secret");

    private string CaFile => Path.Combine(_directory, "ca.crt");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task An_external_CA_vouches_only_for_callers_that_are_not_root_and_lie_within_its_constraints()
    {
        await using RunningServer server = await StartAsync();
        X509Certificate2 Issue(string names) => _company.Issue("caller", names).Load();
        Task RefusesAsync(string names, string reason) =>
            server.AssertRejectsAsync(_place.ClientPort, "bad certificate", reason, Issue(names));

        await server.ConnectAsync(_place.ClientPort, Issue("CN=ann"));
        await server.ConnectAsync(_place.ClientPort, Issue(Pod));
        await server.ConnectAsync(_place.ClientPort, Issue($"CN={Pod}"));
        await server.AssertRejectsAsync(_place.PeerPort, Unknown, "CN=ann", Issue("CN=ann"));
        await RefusesAsync("CN=root", "cannot certify the user root");
        await RefusesAsync("CN=ann, O=Quorate secret holder", "O=Quorate secret holder");
        await RefusesAsync("spiffe://other/a", "spiffe://other/a\\\" is not permitted");
        await RefusesAsync("CN=spiffe://other/b", "spiffe://other/b\\\" is not permitted");
        Assert.Equal([_secret.Clients.Certificate], _secret.Clients.Anchors.Certificates);
    }

    [Fact]
    public async Task An_external_CA_outlasts_a_rotation_without_delaying_it_and_its_withdrawal_disconnects_its_callers()
    {
        await using RunningServer server = await StartAsync();
        await using EtcdClient ann = await LogInAsync(server, _company.Issue("ann", "CN=ann", TimeSpan.FromDays(30)));

        ClusterSecret next = _secret.Rotate(Now, s_year);
        Save(next);
        await server.ConcernAsync(ConcernKind.SecretRotation, "Nobody has used the previous CAs");
        Save(next = next.Retire());
        await Eventually.HoldsAsync(() => server.Member.Verdict.Concerns.Count == 0);
        await server.ConnectAsync(_place.ClientPort, _company.Issue("bob", "CN=bob").Load());
        await ann.ListMembersAsync(Token);

        var successor = new ExternalIssuer(_directory, "successor");
        Save(next.WithExternal([successor.Certificate], Now));
        await server.ConnectAsync(_place.ClientPort, successor.Issue("bob", "CN=bob").Load());
        await FailsAsync(ann, Unknown);
    }

    [Fact]
    public async Task A_CA_of_a_migration_can_stay_as_an_external_one_but_then_loses_root()
    {
        ClusterSecret migrating = ClusterSecret.Create(Now, s_year, [], [_company.Certificate]);
        X509Certificate2[] ann = [_company.Issue("ann", "CN=ann").Load()], root = [_company.Issue("root", "CN=root").Load()];
        static string Judge(ClusterSecret secret, X509Certificate2[] sent) =>
            new CallerAuthorities(secret.Clients.Anchors, secret.Clients.External).Verify(sent, DateTime.UtcNow, out _)!
                .IsExternal ? "external" : "previous";

        ClusterSecret both = migrating.WithExternal([_company.Certificate], Now);
        Assert.Equal(("external", "previous"), (Judge(both, ann), Judge(both, root)));

        Save(both.Retire());
        await using RunningServer server = await StartAsync();
        await server.ConnectAsync(_place.ClientPort, ann[0]);
        await server.AssertRejectsAsync(_place.ClientPort, "bad certificate", "cannot certify the user root", root[0]);
    }

    [Theory]
    [InlineData(Pod, true)]
    [InlineData($"CN=api|{Pod}", true)]
    [InlineData("spiffe://partner/ns/pay/sa/api", false)]
    [InlineData("spiffe://corp.partner/a", false)]
    [InlineData("spiffe://corp@partner/a", false)]
    [InlineData("https://corp/a", false)]
    [InlineData("CN=ann", false)]
    [InlineData($"CN={Pod}", false)]
    [InlineData($"CN=ann|{Pod}|spiffe://corp/b", false)]
    public void A_root_with_a_SPIFFE_ID_certifies_only_the_IDs_of_its_trust_domain(string names, bool isAdmitted)
    {
        var corp = new ExternalIssuer(_directory, "corp", spiffeId: "spiffe://corp");
        X509Certificate2Collection roots =
            [corp.Certificate, new ExternalIssuer(_directory, "partner", spiffeId: "spiffe://partner").Certificate];
        X509Certificate2[] sent = [corp.Issue("caller", names).Load()];

        Assert.Equal(isAdmitted, new CallerAuthorities(null, roots).Verify(sent, DateTime.UtcNow, out string? error) is not null);
        Assert.Equal(isAdmitted ? null : true, error?.Contains("only the SPIFFE IDs of that trust domain"));
        Assert.True(new CallerAuthorities(new TrustAnchors(roots)).Verify(sent, DateTime.UtcNow, out _)!.FollowsEtcd);
    }

    [Fact]
    public void A_running_program_ignores_a_secret_that_undoes_a_change_of_the_external_CAs()
    {
        ReloadingFile<ClusterSecret> file = ClusterSecret.Open(SecretFile);

        // A release that knows no external CAs writes the file without their sections.
        File.WriteAllText(SecretFile, Regex.Replace(_secret.Rotate(Now, s_year).Export(), "(?s)external-changed: .*?\n|"
            + "external-client-ca:.*?END CERTIFICATE-----\n", ""));
        Assert.Single(file.Read().Clients.External);
        Assert.Contains("without the last change of the external client CAs", file.Error!.Message);

        Save(_secret.WithExternal([], Now.AddDays(-1)));
        Assert.Empty(file.Read().Clients.External);
        Save(_secret);
        Assert.Empty(file.Read().Clients.External);
    }

    [Fact]
    public async Task An_external_CA_that_expires_soon_is_a_concern()
    {
        Save(_secret.WithExternal([new ExternalIssuer(_directory, "old", days: 5).Certificate], Now));
        await using RunningServer server = await StartAsync();

        Assert.Contains("cluster secret trust", (await server.ConcernAsync(ConcernKind.CertificateExpiring, "CN=old")).Text);
    }

    [Theory]
    [InlineData("O=SPIFFE, SERIALNUMBER=1", "O=SPIFFE, SERIALNUMBER=2", 1)]
    [InlineData("CN=company", "CN=company", 1)]
    [InlineData("CN=team 1", "CN=team 2", 2)]
    public void The_expiry_of_an_external_CA_does_not_matter_once_its_successor_is_trusted(string old, string next, int expected)
    {
        static X509Certificate2 Create(string subject, int hoursLeft)
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            return new CertificateRequest(subject, key, HashAlgorithmName.SHA256)
                .CreateSelfSigned(Now.AddHours(hoursLeft - 24), Now.AddHours(hoursLeft));
        }

        X509Certificate2 successor = Create(next, 15);
        X509Certificate2[] watched = [.. ExternalCaInspector.WithoutSucceeded([Create(old, 3), successor])];

        Assert.Equal((expected, successor), (watched.Length, watched[0]));
    }

    [Fact]
    public async Task The_flag_adds_external_CAs_to_those_of_a_secret()
    {
        var other = new ExternalIssuer(_directory, "other");
        await using RunningServer server = await RunningServer.StartAsync(_directory, _place, $"--cluster-secret={SecretFile}",
            $"--external-ca-file={other.CaFile}");

        await using EtcdClient ann = await LogInAsync(server, _company.Issue("ann", "CN=ann"));
        await using EtcdClient bob = await LogInAsync(server, other.Issue("bob", "CN=bob"));
        await server.AssertRejectsAsync(_place.PeerPort, Unknown, "CN=bob", other.Issue("bob", "CN=bob").Load());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_a_short_lived_certificate_loses_its_connection_when_it_expires(bool hasSecret)
    {
        await using RunningServer server = await (hasSecret ? StartAsync() : StartWithFilesAsync());
        (EtcdClient lasting, DateTime end) = await ConnectBrieflyAsync("long", age: TimeSpan.FromHours(49));
        await using EtcdClient longLived = lasting;
        await using EtcdClient shortLived = (await ConnectBrieflyAsync("short", age: TimeSpan.FromHours(47))).Client;

        await FailsAsync(shortLived, "expired certificate");

        Assert.True(DateTime.UtcNow > end);
        Assert.NotEmpty(await longLived.ListMembersAsync(Token));

        // A busy machine may need longer for the handshake than the certificate lasts.
        async Task<(EtcdClient Client, DateTime End)> ConnectBrieflyAsync(string name, TimeSpan age)
        {
            for (int seconds = 3; ; seconds *= 2)
            {
                ExternalIssuer.Files files = _company.Issue(name, $"CN={name}{seconds}", TimeSpan.FromSeconds(seconds), age);
                try
                {
                    return (await LogInAsync(server, files), files.End);
                }
                catch (EtcdException) when (seconds < 40 && DateTime.UtcNow > files.End)
                {
                    // The next certificate lasts twice as long.
                }
            }
        }
    }

    [Fact]
    public async Task A_caller_in_HTTP1_is_told_in_a_response_to_reconnect()
    {
        await using RunningServer server = await StartAsync();
        ExternalIssuer.Files files = _company.Issue("ann", "CN=ann");
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = EtcdTls.FromFiles(CaFile, files.Cert, files.Key) });
        async Task<bool> IsToldAsync()
        {
            using HttpResponseMessage response =
                await http.GetAsync($"https://{_place.Address}:{_place.ClientPort}/version", Token);
            return response.Headers.ConnectionClose == true;
        }

        Assert.False(await IsToldAsync());
        Save(_secret.WithExternal([], Now));

        await Eventually.HoldsAsync(IsToldAsync);
    }

    [Theory]
    [InlineData(true, 48, true)]
    [InlineData(true, 49, false)]
    [InlineData(false, 48, true)]
    [InlineData(false, 49, false)]
    public void A_certificate_is_short_lived_up_to_two_days_not_counting_our_backdating(bool isOwn, int hours, bool isShort) =>
        Assert.Equal(isShort, CallerLifetime.IsShort(isOwn
            ? _secret.Clients.Issue(new Identity("a", "a"), Now, TimeSpan.FromHours(hours)).Certificate
            : _company.Issue("a", "CN=a", TimeSpan.FromHours(hours)).Load()));

    [Fact]
    public async Task A_short_lived_certificate_is_no_concern_late_in_its_life_or_after_it()
    {
        await using RunningServer server = await StartAsync();
        X509Certificate2 Issue(string name, int lifetimeHours, int hoursLeft)
        {
            CertificateWithKey issued = _secret.Clients.Issue(new Identity(name, name), Now.AddHours(hoursLeft - lifetimeHours),
                TimeSpan.FromHours(lifetimeHours));
            return X509Certificate2.CreateFromPem(issued.Certificate.ExportCertificatePem(), issued.Key);
        }

        await server.ConnectAsync(_place.ClientPort, Issue("job", 24, 1));
        await server.AssertRejectsAsync(_place.ClientPort, "expired certificate", "CN=late", Issue("late", 24, -1));
        await server.ConnectAsync(_place.ClientPort, Issue("weekly", 168, 2));

        await server.ConcernAsync(ConcernKind.CertificateExpiring, "with which weekly connects");
        Assert.Single(server.Member.Verdict.Concerns);
    }

    private static Task FailsAsync(EtcdClient client, string text)
    {
        Exception? last = null;
        return Eventually.HoldsAsync(async () => (last = await Record.ExceptionAsync(() => client.ListMembersAsync(Token)))
            is EtcdException && last.Message.Contains(text, StringComparison.Ordinal), () => $"{last}");
    }

    private void Save(ClusterSecret secret) => File.WriteAllText(SecretFile, secret.Export());

    private Task<RunningServer> StartAsync() => RunningServer.StartAsync(_directory, _place, $"--cluster-secret={SecretFile}");

    private Task<RunningServer> StartWithFilesAsync()
    {
        CertificateWithKey own = _secret.Clients.Issue(new Identity("m", null) { Hosts = [$"{_place.Address}"] }, Now, s_year);
        string path = Path.Combine(_directory, "server.pem");
        File.WriteAllText(path, CertificateWithKey.ToPem(own.Chain) + own.Key);
        return RunningServer.StartAsync(_directory, _place, $"--cert-file={path}", $"--key-file={path}", "--peer-auto-tls",
            $"--trusted-ca-file={_company.CaFile}", $"--external-ca-file={_company.CaFile}", "--client-cert-auth");
    }

    /// <summary>Adds the certificate's user, and returns a client that has made a call with it.</summary>
    private async Task<EtcdClient> LogInAsync(RunningServer server, ExternalIssuer.Files files)
    {
        await server.Member.ProposeAsync(new InternalRaftRequest
        {
            Header = new RequestHeader { Username = "root", AuthRevision = server.Member.Auth.View.Revision },
            AuthUserAdd = new() { Name = CertifiedName.Of(files.Load()).Text, Options = new() { NoPassword = true } },
        }, null, Token);
        var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [$"https://{_place.Address}:{_place.ClientPort}"],
            AuthorityFile = CaFile,
            CertificateFile = files.Cert,
            KeyFile = files.Key,
        });
        await client.ListMembersAsync(Token);
        return client;
    }
}
