using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Tests.Transport;

public sealed class ClusterSecretTests : IDisposable
{
    private static readonly DateTimeOffset s_now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly TimeSpan s_decade = TimeSpan.FromDays(3650);
    private static readonly Identity s_member = new("m", User: null) { Hosts = ["a"] };

    private readonly ClusterSecret _first = ClusterSecret.Create(s_now, s_decade, [], []);
    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Fact]
    public void All_stages_of_a_rotation_accept_each_others_servers_except_those_of_a_retired_CA()
    {
        ClusterSecret rotated = _first.Rotate(s_now, s_decade);
        ClusterSecret[] stages = [.. new[] { _first, rotated, rotated.Retire() }.Select(each => Open(each).Read())];

        foreach ((int from, ClusterSecret sender) in stages.Index())
        {
            foreach ((int to, ClusterSecret verifier) in stages.Index())
            {
                Assert.Equal((from, to) != (0, 2), Accepts(verifier.Peers, sender.Peers));
                Assert.Equal((from, to) != (0, 2), Accepts(verifier.Clients, sender.Clients));
                Assert.False(Accepts(verifier.Peers, sender.Clients) || Accepts(verifier.Clients, sender.Peers));
            }
        }

        static bool Accepts(CertificateAuthority verifier, CertificateAuthority sender) => verifier.Anchors.GetError(
            [.. sender.Issue(s_member, s_now, s_decade).Chain], CertificateTrust.ServerUsage, s_now.UtcDateTime) is null;
    }

    [Fact]
    public void A_user_gets_the_cross_certificate_only_during_a_rotation()
    {
        ClusterSecret rotated = _first.Rotate(s_now, s_decade);

        Assert.Equal([1, 2, 1], new[] { _first, rotated, rotated.Retire() }
            .Select(each => each.Clients.Issue(new Identity("u", "u"), s_now, s_decade).Chain.Count));
    }

    [Fact]
    public void The_certificate_of_a_user_never_passes_for_a_server()
    {
        X509Certificate2 user = _first.Clients.Issue(new Identity("localhost", "localhost"), s_now, s_decade).Certificate;

        Assert.Null(_first.Clients.Anchors.GetError([user], CertificateTrust.ClientUsage, s_now.UtcDateTime));
        Assert.Equal("certificate specifies an incompatible key usage",
            _first.Clients.Anchors.GetError([user], CertificateTrust.ServerUsage, s_now.UtcDateTime));
        Assert.False(CertificateNames.Of(user).Match("localhost"));
    }

    [Fact]
    public void A_member_renews_its_certificate_daily_so_that_clocks_may_differ_by_two_days()
    {
        var time = new FakeTimeProvider(s_now);
        var own = new RenewingCertificate(Open(_first), each => each.Peers, () => s_member, RenewingCertificate.DefaultLifetime,
            time);
        List<string> serials = [];
        foreach (int hours in (int[])[0, 23, 1, 365 * 24])
        {
            time.Advance(TimeSpan.FromHours(hours));
            X509Certificate2 current = own.Read().TargetCertificate;
            serials.Add(current.SerialNumber);
            Assert.All([-2, 2], days => Assert.Null(_first.Peers.Anchors
                .GetError([current], CertificateTrust.ServerUsage, time.GetUtcNow().UtcDateTime.AddDays(days))));
        }

        Assert.Equal([0, 0, 2, 3], serials.Select(each => serials.IndexOf(each)));
    }

    [Fact]
    public void A_half_written_file_and_the_secret_of_another_cluster_leave_the_last_secret_in_use()
    {
        ReloadingFile<ClusterSecret> file = Open(_first);
        string next = _first.Rotate(s_now, s_decade).Export().TrimEnd();
        IEnumerable<string> parts = Enumerable.Range(1, next.Length).Where(cut => cut % 37 == 1 || next[^cut] == '\n')
            .Select(cut => next[..^cut]);

        foreach (string text in parts.Append(ClusterSecret.Create(s_now, s_decade, [], []).Export()).Append($"{next}\n{next}"))
        {
            File.WriteAllText(_path, text);
            Assert.Equal(_first.Fingerprint, file.Read().Fingerprint);
            Assert.StartsWith(_path, file.Error!.Message);
        }

        File.WriteAllText(_path, next);
        Assert.Equal((2, null), (file.Read().Generation, file.Error));
    }

    [Fact]
    public void An_old_copy_can_abandon_a_rotation_but_cannot_bring_retired_CAs_back()
    {
        ClusterSecret rotated = _first.Rotate(s_now, s_decade);
        ReloadingFile<ClusterSecret> file = Open(rotated);

        Assert.Equal([(1, false), (2, false), (2, false), (2, false)], new[] { _first, rotated.Retire(), rotated, _first }
            .Select(copy =>
            {
                File.WriteAllText(_path, copy.Export());
                return (file.Read().Generation, file.Read().TrustsPrevious);
            }).ToArray());
    }

    [Fact]
    public void A_certificate_without_a_user_has_an_owner() =>
        Assert.Equal("m", Identity.OwnerOf(_first.Peers.Issue(s_member, s_now, s_decade).Certificate));

    [Theory]
    [InlineData("\r\n", "utf-8")]
    [InlineData("\r\n", "utf-16")]
    [InlineData(" \n\n    ", "us-ascii")]
    public void Secrets_and_profiles_survive_editors(string lineEnd, string encoding)
    {
        File.WriteAllText(_path, _first.Export().ReplaceLineEndings(lineEnd), Encoding.GetEncoding(encoding));
        Assert.Equal(_first.Fingerprint, ClusterSecret.Open(_path).Read().Fingerprint);

        string profile = ClientProfile.Export(["a:2379", "https://[::1]:2379", "c:1"], _first.Clients,
            _first.Clients.Issue(new Identity("u", "u"), s_now, s_decade)).Replace(",", ",\n", StringComparison.Ordinal);
        File.WriteAllText(_path, profile.ReplaceLineEndings(lineEnd), Encoding.GetEncoding(encoding));
        Assert.Equal(["a:2379", "https://[::1]:2379", "c:1"], new ClientProfile(_path).Endpoints);
    }

    [Fact]
    public void A_secret_that_is_given_instead_of_its_path_is_not_repeated() => Assert.Equal(
        "expected the path of a file, but got its content",
        Assert.Throws<IOException>(() => ClusterSecret.Open(_first.Export())).Message);

    [Theory]
    [InlineData(90, false, 18)]
    [InlineData(365, false, 30)]
    [InlineData(3650, true, 180)]
    public void The_warning_of_an_expiry_follows_the_lifetime(int days, bool isCa, int daysAhead)
    {
        TimeSpan lifetime = TimeSpan.FromDays(days) - CertificateAuthority.ClockTolerance;

        var expiry = CertificateExpiry.Of(_first.Peers.Issue(s_member, s_now, lifetime).Certificate, isCa);

        Assert.Equal(new CertificateExpiry((s_now + lifetime).AddDays(-daysAhead), s_now + lifetime), expiry);
    }

    private ReloadingFile<ClusterSecret> Open(ClusterSecret secret)
    {
        File.WriteAllText(_path, secret.Export());
        return ClusterSecret.Open(_path);
    }
}
