using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Replication;
using Quorate.Server.Tests.Security;
using Quorate.Storage.Files;

namespace Quorate.Server.Tests.Hosting;

/// <summary>
/// Tests the flags and ports of a member with --join. The logic of joining is tested in Quorate.Replication.Tests.
/// </summary>
public sealed class JoinTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-join-");
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(2));
    private readonly HttpClient _http = new();

    public void Dispose()
    {
        _limit.Cancel();
        _limit.Dispose();
        _http.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public void A_copied_file_counts_as_new_although_it_has_the_time_of_its_original()
    {
        string path = Path.Combine(_directory.FullName, "copy");
        File.WriteAllText(path, "");
        DateTimeOffset copied = File.GetLastWriteTimeUtc(path);
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);

        DateTimeOffset changed = Posix.GetChangeTime(path) ?? DateTimeOffset.MaxValue;

        Assert.InRange(changed, copied, OperatingSystem.IsLinux() ? copied.AddYears(1) : DateTimeOffset.MaxValue);
    }

    [Theory]
    [InlineData("--join is empty", "--join=")]
    [InlineData("needs --join", "--join-as-learner")]
    [InlineData("exclude each other", "--join=http://a:1", "--join-as-learner", "--replace-dead-after=10m")]
    [InlineData("choose one", "--join=http://a:1", "--initial-cluster=a=http://a:2")]
    [InlineData("choose one", "--join=http://a:1", "--discovery-srv=example.com")]
    [InlineData("--join-key", "--join=http://a:1", "--join-cert=c")]
    [InlineData("one password", "--join=http://a:1", "--join-user=root")]
    [InlineData("one password", "--join=http://a:1", "--join-password=secret")]
    [InlineData("one password", "--join=http://a:1", "--join-user=root:a", "--join-password-file=b")]
    public void Contradictory_join_flags_are_rejected(string reason, params string[] flags) =>
        Assert.Contains(reason, Assert.Throws<OptionsException>(() => Parse(flags).Validate()).Message);

    [Theory]
    [InlineData("http://[::1]:2379 http://a:2379 http://b:7", "--join=a:2379, b:7,::1,http://a:2379/")]
    [InlineData("https://a:2379 https://b:443", "--join=a,https://b")]
    [InlineData("http://B:1 https://a:2379 unix:s", "--join=a:2379,http://B:1,unix:s", "--join-cacert=ca")]
    [InlineData("https://a:2379", "--join=a:2379", "--cert-file=c")]
    [InlineData("https://a:2379", "--join=a:2379", "--auto-tls")]
    [InlineData("http://a:2379", "--join=a:2379", "--peer-cert-file=c")]
    public void The_join_flag_takes_endpoints_without_a_scheme_or_a_port(string expected, params string[] flags) =>
        Assert.Equal(expected, string.Join(' ', ComponentOptionsFactory.ForJoin(Parse(flags)).Urls));

    [Fact]
    public async Task A_joining_member_calls_the_chosen_address_of_a_name_and_explains_that_a_member_there_has_no_cluster()
    {
        var place = Place.Find();
        string url = $"http://{place.Address}:{place.ClientPort}";
        EtcdServerOptions options = Embedded("waiting");
        (options.ListenClientUrls, options.Join) = ([url], [$"{place.Address}:{place.ClientPort}"]);
        Task<EtcdServer> waiting = EtcdServer.StartAsync(options, _limit.Token);
        await WaitUntilEmptyAsync(url);
        var network = new JoinNetwork(Parse().Join, [], tls: null, new OwnIdsExpectedByPeers(TimeProvider.System));
        var endpoint = new JoinEndpoint($"http://localhost:{place.ClientPort}", $"{place.Address}");

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() =>
            network.ListAsync(endpoint, isLinearizable: false, TimeSpan.FromMinutes(1), _limit.Token));

        Assert.Contains("it has no cluster yet", error.Message);
        await _limit.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Theory]
    [InlineData("own.example", "localhost all.example other.example own.example", "a b")]
    [InlineData("debian.example", "*.example", "other.example debian.example")]
    [InlineData("own.example", "early.example own.example", "early.example")]
    [InlineData("own.example", "own own.example", "a b")]
    [InlineData("late.example", "late.example", "late.example other.example")]
    [InlineData(null, "*.example", "late.example other.example")]
    [InlineData(null, "other.example", "own.example other.example")]
    public async Task A_member_announces_a_name_of_its_certificate_that_leads_to_it_alone(
        string? expected, string names, string join)
    {
        IPAddress own = IPAddress.Parse("192.0.2.101"), other = IPAddress.Parse("192.0.2.102");
        Dictionary<string, IPAddress[]> dns = new()
        {
            ["localhost"] = [IPAddress.Loopback],
            ["all.example"] = [own, other],
            ["other.example"] = [other],
            ["own"] = [own],
            ["own.example"] = [own],
            ["early.example"] = [own],
            ["debian.example"] = [IPAddress.Parse("127.0.1.1")],
        };

        Assert.Equal(expected, await CertificateHostName.ChooseAsync(new([], names.Split(' ')), own, join.Split(' '), last: null,
            name => Task.FromResult(dns.GetValueOrDefault(name, [])), IPAddress.IsLoopback));
    }

    [Fact]
    public async Task A_member_keeps_its_name_while_DNS_fails_and_waits_for_DNS_at_a_new_address()
    {
        string cert = Path.Combine(_directory.CreateSubdirectory("member").FullName, "own.crt");
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("own.example");
        names.AddIpAddress(IPAddress.Parse("127.0.0.4"));
        var request = new CertificateRequest("CN=own", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 signed = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        await File.WriteAllTextAsync(cert, signed.ExportCertificatePem(), _limit.Token);

        const string Named = "https://own.example:1 https://own.example:2";
        Assert.Equal((Named, false), await StartAsync("127.0.0.2", "127.0.0.2"));
        Assert.Equal((Named, false), await StartAsync("127.0.0.2"));
        Assert.Equal((Named, true), await StartAsync("127.0.0.3", "127.0.0.2"));
        Assert.Equal(("https://127.0.0.4:1 https://127.0.0.4:2", false), await StartAsync("127.0.0.4", "127.0.0.4"));

        async Task<(string, bool)> StartAsync(string address, params string[] dns)
        {
            bool hasWaited = false;
            var log = new RecordedLog().Log;
            EtcdOptions given = Parse($"--data-dir={_directory.FullName}", "--join=a,b", $"--peer-cert-file={cert}",
                $"--cert-file={cert}", $"--listen-peer-urls=https://{address}:1", $"--listen-client-urls=https://{address}:2");
            (EtcdOptions options, AdvertisedHosts chosen) = await new JoinDefaultUrlChooser(given, log)
            {
                Resolve = (_, _) => Task.FromResult(Array.ConvertAll(dns, IPAddress.Parse)),
                Waiting = () => (hasWaited, dns) = (true, [address]),
            }.ApplyAsync(_limit.Token);
            chosen.Write(given.Record);
            return ($"{options.Clustering.AdvertisePeerUrls.Text} {options.Clustering.AdvertiseClientUrls.Text}", hasWaited);
        }
    }

    /// <param name="results">The IP version of each address, and whether it has responded.</param>
    [Theory]
    [InlineData("4- 4- 6+ 6+", "6+ 6+")]
    [InlineData("4+ 4+ 6- 6+", "4+ 4+ 6+")]
    [InlineData("4+ 4- 6+", "4+ 4- 6+")]
    [InlineData("4+ 4- 6-", "4+ 4- 6-")]
    public void Members_behind_a_name_need_to_respond_in_only_one_IP_version(string results, string counted) => Assert.Equal(
        counted.Split(' '), MemberHostResolver.WithoutUnused(results.Split(' '), each => each[0] == '6', each => each[1] == '+'));

    [Theory]
    [InlineData("auto-compaction-retention", "1h0m0s", "--auto-compaction-retention=1")]
    [InlineData("auto-compaction-retention", "1h0m0s", "--auto-compaction-retention=60m")]
    [InlineData("client-cert-auth", "true", "--trusted-ca-file=c", "--listen-client-urls=https://0.0.0.0:1,http://127.0.0.1:2")]
    [InlineData("client-cert-auth", "false", "--client-cert-auth", "--listen-client-urls=https://0.0.0.0:1,http://0.0.0.0:2")]
    [InlineData("audit-log", "on", "--audit-log=stdout")]
    [InlineData("audit-log", "off")]
    public void Members_compare_the_effect_of_their_settings(string name, string expected, params string[] flags) => Assert.Equal(
        expected, ComponentOptionsFactory.ForMember(Parse(flags), isInitialized: true, new RecordedLog().Log)
            .ClusterWideSettings[name]);

    [Fact]
    public async Task A_joining_member_names_the_flag_that_makes_its_calls_fail()
    {
        await using EtcdServer server = await EtcdServer.StartAsync(Embedded("first"), _limit.Token);
        await using var root = new EtcdClient(Patient.Options with { Endpoints = server.ClientUrls });
        await root.AddUserAsync("reader", "pw", _limit.Token);
        await root.AddUserAsync("observer", "pw", _limit.Token);
        await root.AddRoleAsync("quorate-observer", _limit.Token);
        await root.GrantRoleAsync("observer", "quorate-observer", _limit.Token);
        await root.AddUserAsync("root", "pw", _limit.Token);
        await root.GrantRoleAsync("root", "root", _limit.Token);
        await root.EnableAuthAsync(_limit.Token);
        JoinEndpoint clients = new(server.ClientUrls[0]), peers = new(server.PeerUrls[0]);
        JoinNetwork As(string user) => new(Parse($"--join-user={user}").Join, [EtcdUrl.Parse(clients.Url)],
            tls: null, new OwnIdsExpectedByPeers(TimeProvider.System));
        static async Task AssertAdvisesAsync(string advice, Task call) =>
            Assert.Contains(advice, (await Assert.ThrowsAsync<JoinFlagException>(() => call)).Advice);

        await As("root:pw").CheckCredentialsAsync(clients, _limit.Token);
        foreach (string user in (string[])["", "root:wrong", "reader:pw", "observer:pw"])
        {
            await AssertAdvisesAsync("--join-user", As(user).CheckCredentialsAsync(clients, _limit.Token));
        }

        await AssertAdvisesAsync("not the peer URLs", As("").ListAsync(peers, false, TimeSpan.FromMinutes(1), _limit.Token));
    }

    [Fact]
    public async Task Members_tell_each_other_their_settings_and_report_a_joiner_that_does_not_compact_or_audit()
    {
        EtcdServerOptions compacting = Embedded("first"), joining = Embedded("second");
        compacting.Flags["auto-compaction-retention"] = "1h";
        compacting.Flags["audit-log"] = Path.Combine(_directory.FullName, "audit.log");
        await using EtcdServer first = await EtcdServer.StartAsync(compacting, _limit.Token);
        (joining.Join, joining.JoinsAsLearner) = ([.. first.ClientUrls], true);

        await using EtcdServer second = await EtcdServer.StartAsync(joining, _limit.Token);

        await Eventually.HoldsAsync(() => first.Member.Verdict.Concerns.Any(each =>
            each.Text.StartsWith("--auto-compaction-retention differs (first: 1h0m0s, second: 0)", StringComparison.Ordinal)));
        Assert.Contains(first.Member.Verdict.Concerns,
            each => each.Text.StartsWith("--audit-log differs (first: on, second: off)", StringComparison.Ordinal));
    }

    [Fact]
    public void The_join_settings_can_also_be_given_in_a_configuration_file()
    {
        string path = Path.Combine(_directory.FullName, "etcd.yml");
        File.WriteAllText(path, "join: [http://b:2379, http://a:2379]\njoin-as-learner: true\njoin-user: root:secret\n");

        EtcdOptions options = Parse($"--config-file={path}");

        Assert.Equal(["http://a:2379", "http://b:2379"], ComponentOptionsFactory.ForJoin(options).Urls);
        Assert.True(options.Join.AsLearner.Value);
        Assert.Equal("root:secret", options.Join.User.Value);
    }

    [Theory]
    [InlineData("http://127.0.0.1:2380 http://127.0.0.1:2380 http://127.0.0.1:2379 http://127.0.0.1:2379")]
    [InlineData("https://127.0.0.1:2380 https://127.0.0.1:2380 https://127.0.0.1:2379 https://127.0.0.1:2379",
        "--join=https://127.0.0.1:1", "--peer-cert-file=c")]
    [InlineData("http://0.0.0.0:7 http://127.0.0.1:7 http://10.0.0.1:8 http://10.0.0.1:8",
        "--listen-peer-urls=http://0.0.0.0:7", "--listen-client-urls=http://10.0.0.1:8")]
    [InlineData("http://0.0.0.0:7 http://m.example:7 http://10.0.0.1:8 http://10.0.0.1:8",
        "--initial-advertise-peer-urls=http://m.example:7", "--advertise-client-urls=http://10.0.0.1:8")]
    public async Task A_joining_member_derives_omitted_listen_and_advertise_urls_from_its_other_flags(
        string expected, params string[] flags)
    {
        (EtcdOptions options, _) =
            await new JoinDefaultUrlChooser(Parse(["--join=http://127.0.0.1:1", .. flags]), new RecordedLog().Log)
                .ApplyAsync(_limit.Token);

        Assert.Equal(expected, $"{options.Member.ListenPeerUrls.Text} {options.Clustering.AdvertisePeerUrls.Text} "
            + $"{options.Member.ListenClientUrls.Text} {options.Clustering.AdvertiseClientUrls.Text}");
    }

    [Theory]
    [InlineData(true, "http://192.0.2.1:2380", "--join=a", "--cert-file=c")]
    [InlineData(true, "http://192.0.2.1:2380", "--join=https://a")]
    [InlineData(true, "https://192.0.2.1:2380", "--join=a", "--cert-file=c", "--trusted-ca-file=ca", "--peer-cert-file=c")]
    [InlineData(false, "https://192.0.2.1:2380", "--join=https://a", "--trusted-ca-file=ca", "--peer-trusted-ca-file=ca")]
    [InlineData(false, "http://192.0.2.1:2380", "--join=a")]
    [InlineData(false, "http://127.0.0.1:2380", "--join=a", "--auto-tls")]
    [InlineData(false, "https://192.0.2.1:2380", "--join=a", "--auto-tls", "--peer-auto-tls")]
    [InlineData(false, "http://192.0.2.1:2380", "--join=a", "--auto-tls", "--listen-peer-urls=http://192.0.2.1:2380")]
    [InlineData(false, "http://0.0.0.0:2380", "--join=a", "--auto-tls", "--initial-advertise-peer-urls=http://m:2380")]
    [InlineData(false, "http://192.0.2.1:2380", "--join=https://a", "--cluster-secret=s", "--cluster-secret-allow-http")]
    public void Join_does_not_choose_a_plain_peer_port_on_the_network_if_clients_use_TLS(
        bool isRefused, string listener, params string[] flags)
    {
        var guard = new PlainPeerPortGuard(Parse(flags), [EtcdUrl.Parse(listener)]);

        Assert.Equal(isRefused ? typeof(OptionsException) : null, Record.Exception(guard.CheckNewMember)?.GetType());
        Assert.Equal(isRefused ? [ConcernKind.Unprotected] : [], guard.FindConcerns(1).Select(concern => concern.Kind));
    }

    [Fact]
    public async Task A_joining_member_reuses_the_IP_address_that_it_advertised_before_if_its_join_urls_do_not_resolve()
    {
        // The member needs a join URL to find out which IP address to advertise. The host name of the first URL is too long to
        // resolve. The second URL does not help, because it points to the member's own host.
        string gone = string.Join('.', Enumerable.Repeat(new string('a', 60), 5));
        EtcdOptions options = Parse($"--data-dir={_directory.FullName}", $"--join=http://{gone}:1,http://127.0.0.1:1");
        _directory.CreateSubdirectory("member");
        var log = new RecordedLog().Log;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_limit.Token);
        Task waiting = new EtcdServerStarter(options, log) { Waiting = stop.Cancel }.RunAsync(stop.Token);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Assert.False(_limit.IsCancellationRequested, "the member did not report that it waits");

        new AdvertisedHosts(IPAddress.Loopback, []).Write(options.Record);

        options = Parse($"--data-dir={_directory.FullName}", $"--join=http://{gone}:1");
        Assert.Equal(IPAddress.Loopback, (await new JoinDefaultUrlChooser(options, log).ApplyAsync(_limit.Token)).Chosen.Address);
    }

    [Theory]
    [InlineData("http://127.0.0.1:1", true)]
    [InlineData("https://127.0.0.1:1", false)]
    [InlineData("http://remote.invalid:1", false)]
    public async Task A_joining_member_sends_its_password_to_a_plain_or_loopback_URL_only_if_its_join_urls_are_such(string join,
        bool logsIn)
    {
        await using EtcdServer server = await EtcdServer.StartAsync(Embedded("plain"), _limit.Token);
        await using var root = new EtcdClient(Patient.Options with { Endpoints = server.ClientUrls });
        await root.AddUserAsync("root", "pw", _limit.Token);
        await root.GrantRoleAsync("root", "root", _limit.Token);
        await root.EnableAuthAsync(_limit.Token);
        EtcdOptions options = Parse($"--join={join}", "--join-user=root:pw");
        var network = new JoinNetwork(options.Join, options.UrlsToJoin, tls: null,
            new OwnIdsExpectedByPeers(TimeProvider.System));

        Exception? error = await Record.ExceptionAsync(() =>
            network.AddLearnerAsync(new JoinEndpoint(server.ClientUrls[0]), ["http://127.0.0.1:1"], _limit.Token));

        Assert.Equal(logsIn ? null : EtcdErrorKind.UserNameEmpty, ((EtcdException?)error)?.Kind);
    }

    /// <summary>Also checks that the member stays in the cluster when it restarts on another port.</summary>
    [Fact]
    public async Task An_embedded_member_authenticates_with_a_password_file_to_join_a_cluster()
    {
        await using EtcdServer first = await EtcdServer.StartAsync(Embedded("first"), _limit.Token);
        var login = Patient.Options with { Endpoints = first.ClientUrls, User = "root", Password = "pw" };
        await using var root = new EtcdClient(login);
        await root.PutAsync("key", "value", cancellation: _limit.Token);
        await root.AddUserAsync("root", "pw", _limit.Token);
        await root.GrantRoleAsync("root", "root", _limit.Token);
        await root.EnableAuthAsync(_limit.Token);
        EtcdServerOptions options = Embedded("second");
        options.Join = [.. first.ClientUrls];
        options.Flags["join-user"] = "root";
        options.Flags["join-password-file"] = Path.Combine(_directory.FullName, "password");
        await File.WriteAllTextAsync(options.Flags["join-password-file"], "pw\n", _limit.Token);

        for (int start = 0; start < 2; start++)
        {
            await using EtcdServer second = await EtcdServer.StartAsync(options, _limit.Token);
            await using var client = new EtcdClient(login with { Endpoints = second.ClientUrls });

            Assert.Equal("value", (await client.GetAsync("key", _limit.Token))?.ValueText);
            Assert.Equal(second.PeerUrls, second.Member.Cluster.Members[second.Member.Id].PeerUrls);
            Assert.Empty(second.Member.Cluster.Removed);
        }
    }

    [Fact]
    public async Task A_learner_rejoins_with_a_new_id_if_it_loses_its_disk_before_publishing_its_client_urls()
    {
        await using EtcdServer first = await EtcdServer.StartAsync(Embedded("first"), _limit.Token);
        var place = Place.Find();
        EtcdServerOptions options = Embedded("second");
        (options.ListenPeerUrls, options.Join) = ([$"http://{place.Address}:{place.PeerPort}"], [.. first.ClientUrls]);
        ulong spent = (await first.Member.AddMemberAsync(options.ListenPeerUrls, isLearner: true, _limit.Token)).Id;

        // With a request limit of one byte, the member cannot publish its name and client URLs, so it is never listed as started.
        options.Flags["max-request-bytes"] = "1";
        using var crash = CancellationTokenSource.CreateLinkedTokenSource(_limit.Token);
        Task<EtcdServer> start = EtcdServer.StartAsync(options, crash.Token);
        await Eventually.HoldsAsync(async () =>
            (await first.Member.StatusAsync(_limit.Token)).Progress.GetValueOrDefault(spent).Match > 0);

        await crash.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => start);
        Assert.False(first.Member.Cluster.Members[spent].IsStarted);
        Directory.Delete(options.DataDirectory!, recursive: true);
        options.Flags.Remove("max-request-bytes");

        await using EtcdServer second = await EtcdServer.StartAsync(options, _limit.Token);

        Assert.Equal([spent], second.Member.Cluster.Removed);
    }

    [Fact]
    public async Task A_server_refuses_to_start_from_a_copy_of_the_data_directory_of_a_running_member()
    {
        await using EtcdServer first = await EtcdServer.StartAsync(Embedded("first"), _limit.Token);
        EtcdServerOptions options = Embedded("second"), copy = Embedded("copy");
        options.Join = copy.Join = [.. first.ClientUrls];
        await (await EtcdServer.StartAsync(options, _limit.Token)).StopAsync();
        foreach (string file in Directory.GetFiles(options.DataDirectory!, "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(copy.DataDirectory!, Path.GetRelativePath(options.DataDirectory!, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }

        await using EtcdServer original = await EtcdServer.StartAsync(options, _limit.Token);

        var error = await Assert.ThrowsAsync<BootstrapException>(() => EtcdServer.StartAsync(copy, _limit.Token));
        Assert.Contains("is a copy of the data of member second", error.Message);
    }

    /// <summary>Also checks that the member passes /livez before it is ready, and that its ports stay the same.</summary>
    [Fact]
    public async Task A_member_with_no_cluster_to_join_becomes_ready_only_after_a_request_to_create_a_new_cluster()
    {
        var place = Place.Find();
        string client = $"http://{place.Address}:{place.ClientPort}", metrics = $"http://{place.Address}:{place.PeerPort}";
        EtcdServerOptions options = Embedded("only");
        (options.ListenClientUrls, options.Join, options.Flags["listen-metrics-urls"]) = ([client], [client], metrics);
        Task<EtcdServer> start = EtcdServer.StartAsync(options, _limit.Token);
        foreach (string url in (string[])[client, metrics])
        {
            Assert.Equal(HttpStatusCode.OK, await StatusAsync(HttpMethod.Get, $"{url}/livez"));
            Assert.Equal(HttpStatusCode.OK, await StatusAsync(HttpMethod.Get, $"{url}/health?serializable=true"));
            Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync(HttpMethod.Get, $"{url}/readyz"));
            Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync(HttpMethod.Get, $"{url}/health"));
        }

        string found = $"{WaitingMember.Path}?run={(await WaitUntilEmptyAsync(client)).Run}&size=0";
        Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(HttpMethod.Post, client + found, origin: client));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync(HttpMethod.Post, metrics + found));
        Assert.Equal(HttpStatusCode.BadRequest, await StatusAsync(HttpMethod.Post, client + WaitingMember.Path));
        Assert.False(start.IsCompleted);
        Assert.Equal(HttpStatusCode.OK, await StatusAsync(HttpMethod.Post, client + found));

        await using EtcdServer server = await start;
        Assert.Equal(HttpStatusCode.OK, await StatusAsync(HttpMethod.Get, $"{client}/readyz"));
        Assert.Equal(HttpStatusCode.OK, await StatusAsync(HttpMethod.Get, $"{metrics}/readyz"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(HttpMethod.Post, client + found));
    }

    /// <summary>Also checks that a member waiting to join rejects a client without a certificate.</summary>
    [Fact]
    [LinuxOnly]
    public async Task Joining_members_use_their_server_certificates_as_client_certificates()
    {
        using var authority = new TestAuthority(_directory.FullName);
        var place = Place.Find();
        authority.Sign("member", place.Address).Dispose();
        string cert = Path.Combine(_directory.FullName, "member.crt"), key = Path.Combine(_directory.FullName, "member.key");
        string[] urls = [$"https://{place.Address}:{place.ClientPort}", $"https://{place.Address}:{place.PeerPort}"];
        Task<EtcdServer>[] starts = [.. urls.Select((url, index) =>
        {
            EtcdServerOptions options = Embedded($"m{index}");
            (options.ListenClientUrls, options.Join) = ([url], urls);
            (options.Flags["cert-file"], options.Flags["key-file"]) = (cert, key);
            (options.Flags["trusted-ca-file"], options.Flags["client-cert-auth"]) = (authority.CaFile, "true");
            return EtcdServer.StartAsync(options, _limit.Token);
        })];
        using var stranger = new HttpClient(new SocketsHttpHandler { SslOptions = EtcdTls.FromFiles(authority.CaFile) });
        using var admin = new HttpClient(new SocketsHttpHandler { SslOptions = EtcdTls.FromFiles(authority.CaFile, cert, key) });
        await WaitUntilEmptyAsync(urls[1], admin);
        string found = $"{urls[0]}{WaitingMember.Path}?run={(await WaitUntilEmptyAsync(urls[0], admin)).Run}&size=0";

        await Assert.ThrowsAsync<HttpRequestException>(() => stranger.PostAsync(found, null, _limit.Token));
        using HttpResponseMessage response = await admin.PostAsync(found, null, _limit.Token);

        Assert.Equal("2\n", await response.Content.ReadAsStringAsync(_limit.Token));
        await using EtcdServer first = await starts[0], second = await starts[1];
        Assert.Equal(first.Member.ClusterId, second.Member.ClusterId);
    }

    [Fact]
    public async Task A_client_writes_through_another_member_if_its_first_endpoint_is_still_waiting_to_join()
    {
        await using EtcdServer running = await EtcdServer.StartAsync(Embedded("running"), _limit.Token);
        var place = Place.Find();
        string url = $"http://{place.Address}:{place.ClientPort}";
        EtcdServerOptions options = Embedded("waiting");
        (options.ListenClientUrls, options.Join) = ([url], [url]);
        Task<EtcdServer> waiting = EtcdServer.StartAsync(options, _limit.Token);
        await WaitUntilEmptyAsync(url);

        for (int each = 0; each < 20; each++)
        {
            await using EtcdClient client = Patient.Client([url, .. running.ClientUrls]);
            await client.PutAsync("key", new string('v', each * 10_000), cancellation: _limit.Token);
        }

        await _limit.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Fact]
    public async Task An_embedded_start_from_flags_returns_only_once_the_member_votes()
    {
        await using EtcdServer running = await EtcdServer.StartAsync(Embedded("running"), _limit.Token);
        EtcdServerOptions options = Embedded("joining");
        options.Join = [.. running.ClientUrls];

        await using EtcdServer joined = await new EtcdServerStarter(options.ToFlags(), options.OpenLog()).RunAsync(_limit.Token);

        Assert.False(joined.Member.IsLearner);
    }

    [Theory]
    [LinuxOnly]
    [InlineData("http")]
    [InlineData("https")]
    public async Task A_waiting_member_is_unavailable_to_other_clients_so_that_they_try_the_next(string scheme)
    {
        var place = Place.Find();
        string url = $"{scheme}://{place.Address}:{place.ClientPort}";
        EtcdServerOptions options = Embedded("waiting");
        (options.ListenClientUrls, options.Join, options.Flags["auto-tls"]) = ([url], [url], "true");
        Task<EtcdServer> waiting = EtcdServer.StartAsync(options, _limit.Token);
        using var http = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = { RemoteCertificateValidationCallback = (_, sent, _, _) => sent is not null },
        });
        await Eventually.HoldsAsync(async () => await Record.ExceptionAsync(() => http.GetStringAsync($"{url}/livez")) is null);
        using GrpcChannel channel = GrpcChannel.ForAddress(url, new() { HttpClient = http });

        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await new KV.KVClient(channel).PutAsync(new()));

        // If the refusal arrives before .NET has written the request, .NET drops its error code, and gRPC reports Internal.
        bool isUnsent = error.Status.DebugException
            is HttpRequestException { InnerException: null, HttpRequestError: HttpRequestError.Unknown };
        Assert.Equal(isUnsent ? StatusCode.Internal : StatusCode.Unavailable, error.StatusCode);
        await _limit.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    private static EtcdOptions Parse(params string[] flags) =>
        EtcdOptions.FromCommandLine(flags, new Dictionary<string, string>());

    private EtcdServerOptions Embedded(string name) => new()
    {
        Name = name,
        DataDirectory = Path.Combine(_directory.FullName, name),
        ListenClientUrls = ["http://127.0.0.1:0"],
        ListenPeerUrls = ["http://127.0.0.1:0"],
        Flags = { ["unsafe-no-fsync"] = "true", ["bcrypt-cost"] = "4" },
    };

    private async Task<WaitingMember> WaitUntilEmptyAsync(string url, HttpClient? http = null)
    {
        while (true)
        {
            if (WaitingMember.FromJson(await (http ?? _http).GetStringAsync(url + WaitingMember.Path, _limit.Token))
                is { Obstacle: null } member)
            {
                return member;
            }
        }
    }

    private async Task<HttpStatusCode> StatusAsync(HttpMethod method, string url, string? origin = null)
    {
        using var request = new HttpRequestMessage(method, url) { Headers = { ConnectionClose = true } };
        if (origin is not null)
        {
            request.Headers.Add("Origin", origin);
        }

        using HttpResponseMessage response = await _http.SendAsync(request, _limit.Token);
        return response.StatusCode;
    }
}
