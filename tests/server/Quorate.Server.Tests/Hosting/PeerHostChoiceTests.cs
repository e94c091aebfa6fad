using System.Net;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Tests whether a member with --join puts its name or its address into its peer URL. Its host is h1.</summary>
public sealed class PeerHostChoiceTests : IDisposable
{
    private const string Own = "192.0.2.101";
    private const string Other = "192.0.2.102";
    private const string Named = "http://h1:2380";
    private const string Numbered = $"http://{Own}:2380";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-host-");
    private readonly Dictionary<string, string> _dns = new()
    {
        ["h1"] = Own,
        ["h2"] = Other,
        ["all"] = $"{Own} {Other}",
        ["debian"] = "127.0.1.1",
    };

    public PeerHostChoiceTests() => _directory.CreateSubdirectory("member");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(Named, "h2,h1,late")]
    [InlineData("http://debian:2380", "debian,h2")]
    [InlineData(Numbered, "h1")]
    [InlineData(Numbered, "h1:1,h1:2")]
    [InlineData(Numbered, $"h1,{Other}")]
    [InlineData(Numbered, "all,h2,late")]
    public async Task A_new_member_takes_the_one_of_several_names_that_leads_to_it_alone(string expected, string join) =>
        Assert.Equal(expected, (await StartAsync(hasData: false, join: join)).Url);

    [Theory]
    [InlineData("h1", "https://h1:2380")]
    [InlineData("h2", $"https://{Own}:2380")]
    public async Task With_TLS_the_certificate_must_cover_the_name(string covered, string expected)
    {
        using var authority = new TestAuthority(_directory.FullName);
        authority.Sign("peer", IPAddress.Parse(Own), covered).Dispose();
        PeerHostChoice choice = Create($"https://{Own}:2380", "--join=h1,h2", $"--peer-cert-file={_directory}/peer.crt")!;

        await choice.ChooseAsync(hasData: false, CancellationToken.None);

        Assert.Equal(expected, choice.Url);
    }

    [Theory]
    [InlineData(false, $"--initial-advertise-peer-urls={Numbered}")]
    [InlineData(false, $"--listen-peer-urls={Numbered}")]
    [InlineData(true, "--listen-peer-urls=http://0.0.0.0:2380")]
    public void An_address_in_the_flags_stays(bool isOpen, string flag) =>
        Assert.Equal(isOpen, Create(Numbered, "--join=h1,h2", flag) is not null);

    [Fact]
    public async Task A_member_with_data_keeps_its_address() => Assert.Equal(Numbered, (await StartAsync(hasData: true)).Url);

    [Fact]
    public async Task A_member_keeps_its_name_unless_that_leads_elsewhere()
    {
        const string Moved = "192.0.2.103";
        await StartAsync(hasData: false);
        Assert.Equal(Named, (await StartAsync(hasData: true, join: "all")).Url);

        _dns.Remove("h1");
        Assert.Equal(Named, (await StartAsync(hasData: true)).Url);

        _dns["h1"] = Own;
        Assert.Equal($"http://{Moved}:2380", (await StartAsync(hasData: true, Moved)).Url);

        _dns["h1"] = Moved;
        Assert.Equal(Named, (await StartAsync(hasData: true, Moved)).Url);
    }

    [Fact]
    public async Task A_new_address_is_noticed_although_the_name_leads_to_loopback_on_each_copy_of_the_host()
    {
        await StartAsync(hasData: false, join: "debian,h2");
        Assert.False((await StartAsync(hasData: true)).HasNewAddress);

        PeerHostChoice copy = await StartAsync(hasData: true, Other);

        Assert.Equal(("http://debian:2380", true, $"http://{Other}:2380"), (copy.Url, copy.HasNewAddress, copy.UrlForOwnCall));
    }

    /// <param name="name">The name of the listed member; empty if it has not started.</param>
    [Theory]
    [InlineData("h1,h2", "m1", Numbered, Numbered)]
    [InlineData("h1,h2", "", Numbered, Numbered)]
    [InlineData("h1,h2", "m1", Named, Named)]
    [InlineData("h1,h2", "m2", $"http://{Own}:3380", Named)]
    [InlineData("all", "m1", Named, Named)]
    [InlineData("all", "", Named, Named)]
    [InlineData("all", "m1", "http://h2:2380", Numbered)]
    [InlineData("all", "", "http://h1:3380", Numbered)]
    public async Task A_new_member_adopts_what_the_cluster_lists_for_its_host(string join, string name, string listed,
        string expected)
    {
        PeerHostChoice choice = await StartAsync(hasData: false, join: join);
        string first = choice.Url;

        Exception? error = await Xunit.Record.ExceptionAsync(() =>
            choice.ReviewAsync([new ClusterMember(1, [listed], name, [], false)], wasUnreachable: false, CancellationToken.None));
        await choice.ChooseAsync(hasData: false, CancellationToken.None);

        Assert.Equal((expected, first == expected ? null : typeof(PeerUrlsChangedException)), (choice.Url, error?.GetType()));
    }

    [Fact]
    public async Task A_new_member_falls_back_to_its_address_if_the_cluster_has_not_reached_its_name()
    {
        PeerHostChoice choice = await StartAsync(hasData: false);

        await Assert.ThrowsAsync<PeerUrlsChangedException>(() =>
            choice.ReviewAsync([], wasUnreachable: true, CancellationToken.None));
        await choice.ChooseAsync(hasData: false, CancellationToken.None);
        await choice.ReviewAsync([], wasUnreachable: true, CancellationToken.None);

        Assert.Equal(Numbered, choice.Url);
    }

    private async Task<PeerHostChoice> StartAsync(bool hasData, string address = Own, string join = "h1,h2")
    {
        PeerHostChoice choice = Create($"http://{address}:2380", $"--join={join}")!;
        await choice.ChooseAsync(hasData, CancellationToken.None);
        choice.Store();
        return choice;
    }

    private PeerHostChoice? Create(string url, params string[] flags)
    {
        var given = EtcdOptions.FromCommandLine(["--name=m1", $"--data-dir={_directory}", .. flags],
            new Dictionary<string, string>());
        var choice = PeerHostChoice.Of(given, given.With((given.Clustering.AdvertisePeerUrls, url)),
            new AdvertisedHosts(IPAddress.Parse(new Uri(url).Host), []), new RecordedLog().Log);
        choice?.Resolve = (name, _) => Task.FromResult(Array.ConvertAll(
            _dns.GetValueOrDefault(name, "").Split(' ', StringSplitOptions.RemoveEmptyEntries), IPAddress.Parse));
        return choice;
    }
}
