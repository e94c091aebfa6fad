using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Quorate.Etcdctl.Commands;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Hosting;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class SecretCommandTests : IDisposable
{
    private const string Patient = "--dial-timeout=1m --command-timeout=1m";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-secret-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_CA_lasts_ten_years_and_a_certificate_one_and_only_a_user_gets_a_common_name()
    {
        await SucceedsAsync("cluster secret new ~/s");
        await SucceedsAsync("--cluster-secret=~/s cluster issue a,CN=root --pem --out=~/user");
        await SucceedsAsync("--cluster-secret=~/s cluster issue root --for=json --out=~/json --lifetime=90d");
        await SucceedsAsync("--cluster-secret=~/s cluster issue root --for=member --hosts=go.example,10.0.0.4 --out=~/go");

        Assert.Equal([3652, 367, 92], ((string[])["user/ca.crt", "user/client.crt", "json/client.crt"]).Select(Read)
            .Select(each => (each.NotAfter.ToUniversalTime() - each.NotBefore.ToUniversalTime()).Days));
        Assert.Equal("a,CN=root", Read("user/client.crt").GetNameInfo(X509NameType.SimpleName, forIssuer: false));
        Assert.All(["json/client.crt", "go/server.crt"], path => Assert.Equal("OU=root, O=Quorate", Read(path).Subject));
        Assert.True(Read("go/peer.crt").MatchesHostname("10.0.0.4") && Read("go/server.crt").MatchesHostname("go.example"));
        Assert.All(Directory.GetFiles(_directory, "*", SearchOption.AllDirectories), path => Assert.True(
            OperatingSystem.IsWindows() || File.GetUnixFileMode(path) == (UnixFileMode.UserRead | UnixFileMode.UserWrite)));
    }

    [Fact]
    public async Task External_CAs_are_added_kept_through_a_rotation_and_withdrawn_and_enter_no_credentials()
    {
        new ExternalIssuer(_directory, "one").Issue("leaf", "CN=ann");
        string second = ClusterSecret.FingerprintOf(new ExternalIssuer(_directory, "two").Certificate);
        async Task<string> ListAsync() => string.Join(' ', (await RunAsync("cluster secret show ~/s")).Output.Split('\n')
            .Where(line => line.StartsWith("external client: ", StringComparison.Ordinal)).Select(line => line.Split('"')[1]));

        await SucceedsAsync("cluster secret new ~/s");
        await SucceedsAsync("cluster secret trust ~/s ~/one-ca.crt");
        await SucceedsAsync("cluster secret trust ~/s ~/one-ca.crt");
        await SucceedsAsync("--cluster-secret=~/s cluster secret trust ~/two-ca.crt");
        Assert.Contains("is not a CA", (await RunAsync("cluster secret trust ~/s ~/leaf.crt")).Error);
        await SucceedsAsync("cluster secret rotate ~/s");
        await SucceedsAsync("cluster secret retire ~/s --force");
        Assert.Equal("CN=one CN=two", await ListAsync());

        await SucceedsAsync("--cluster-secret=~/s cluster issue a --pem --out=~/a");
        string own = await File.ReadAllTextAsync($"{_directory}/a/ca.crt");
        Assert.Equal(2, own.Split("BEGIN").Length);
        Assert.Equal(own, (await RunAsync("cluster secret show ~/s --ca=client")).Output.ReplaceLineEndings("\n"));
        Assert.Contains("own CA", (await RunAsync("cluster secret trust ~/s ~/a/ca.crt")).Error);

        await SucceedsAsync("cluster secret distrust ~/s ~/one-ca.crt");
        Assert.Equal("CN=two", await ListAsync());
        Assert.Contains("is neither", (await RunAsync("cluster secret distrust ~/s ~/one-ca.crt")).Error);
        await SucceedsAsync($"cluster secret distrust ~/s {second}");
        await SucceedsAsync($"cluster secret distrust ~/s {second}");
        Assert.Equal("", await ListAsync());
    }

    [Fact]
    public async Task Trust_drops_expired_CAs_and_an_old_root_is_withdrawn_without_blaming_its_namesake()
    {
        X509Certificate2 expired = new ExternalIssuer(_directory, "expired", days: -1).Certificate;
        X509Certificate2 old = new ExternalIssuer(_directory).Certificate, next = new ExternalIssuer(_directory).Certificate;
        await SucceedsAsync("cluster secret new ~/s");
        ReloadingFile<ClusterSecret> secret = ClusterSecret.Open($"{_directory}/s");
        await File.WriteAllTextAsync($"{_directory}/s",
            secret.Read().WithExternal([expired, old], DateTimeOffset.UtcNow).Export());

        Assert.Contains("has expired", (await RunAsync("cluster secret trust ~/s ~/expired-ca.crt")).Error);
        await SucceedsAsync("cluster secret trust ~/s ~/company-ca.crt");
        Assert.Equal([old, next], secret.Read().Clients.External);
        await SucceedsAsync($"cluster secret distrust ~/s {ClusterSecret.FingerprintOf(old)}");
    }

    [Theory]
    [InlineData("{0}\r\n{1}", true)]
    [InlineData("{0}{1}", true)]
    [InlineData("[{0} {1}]", false)]
    [InlineData("\"{0}\n{1}\n\"", false)]
    [InlineData("{0}\n{1}\n-----BEGIN CERT", false)]
    [InlineData("{0}\n{1}\n-----BEGIN PKCS7-----\nMAA=\n-----END PKCS7-----\n", false)]
    public async Task A_file_of_CAs_is_taken_whole_or_refused(string form, bool isTaken)
    {
        await File.WriteAllTextAsync($"{_directory}/chain", string.Format(CultureInfo.InvariantCulture, form,
            new ExternalIssuer(_directory, "one").Certificate.ExportCertificatePem(),
            new ExternalIssuer(_directory, "two").Certificate.ExportCertificatePem()));
        await SucceedsAsync("cluster secret new ~/s");

        Assert.Equal(isTaken, (await RunAsync("cluster secret trust ~/s ~/chain")).Code == 0);
        Assert.Equal(isTaken ? 2 : 0, ClusterSecret.Open($"{_directory}/s").Read().Clients.External.Count);
        Assert.Equal(isTaken, (await RunAsync("cluster secret new ~/t --trust-client-ca=~/chain")).Code == 0);
    }

    [Fact]
    public async Task Withdrawing_a_CA_whose_issuer_stays_trusted_causes_a_warning()
    {
        using TestAuthority top = new(_directory, "top"), middle = new(_directory, "middle", top);
        await SucceedsAsync("cluster secret new ~/s");
        await SucceedsAsync("cluster secret trust ~/s ~/top.crt");
        await SucceedsAsync("cluster secret trust ~/s ~/middle.crt");

        Assert.Contains("withdraw or retire \"CN=top\"", (await RunAsync("cluster secret distrust ~/s ~/middle.crt")).Error);
    }

    [Theory]
    [InlineData("spiffe://cluster.local/ns/payments-production/sa/payments-api-service-account")]
    [InlineData("https://corp/ci/deploy")]
    [InlineData("urn:corp:api")]
    public async Task A_URI_is_one_user_name_for_user_add_and_cluster_issue(string name)
    {
        await using EtcdServer server = await StartAsync();
        string root = $"--cluster-secret={_directory}/s --endpoints={server.ClientUrls[0]} {Patient}";

        (_, string output, _) = await InProcessEtcdctl.RunAsync(
            [.. $"{root} user add {name} --interactive=false".Split(' ')], "secret\n");

        Assert.Equal($"User {name} created", output.Trim());
        await SucceedsAsync($"{root} cluster issue {name} --out=~/p");
        await SucceedsAsync($"--profile=~/p {Patient} member list");
    }

    [Fact]
    [LinuxOnly]
    public async Task Issuing_warns_of_the_copied_endpoints_at_which_no_member_answers()
    {
        await using EtcdServer server = await StartAsync();
        string live = $"{server.ClientUrls[0]}", dead = $"unixs://{_directory}/localhost";
        await SucceedsAsync($"--cluster-secret=~/s --endpoints={live} cluster issue root --out=~/current");
        await SucceedsAsync($"--cluster-secret=~/s --endpoints={live},{dead} cluster issue root --out=~/old");

        await SucceedsAsync($"--cluster-secret=~/s --profile=~/current {Patient} --user=unasked cluster issue a --out=~/a");
        (int code, _, string error) = await RunAsync($"--cluster-secret=~/s --profile=~/old {Patient} cluster issue b --out=~/b");

        Assert.Equal(0, code);
        Assert.StartsWith($"Warning: no member answers at {dead}, which the new profile has from {_directory}/old.", error);
        Assert.Equal([live, dead], new ClientProfile($"{_directory}/b").Endpoints);
    }

    [Theory]
    [InlineData("all,a,https://b:2379", "a,b")]
    [InlineData("all", "all")]
    [InlineData("a,balancer,unknown,10.0.0.2", "10.0.0.2,a")]
    public async Task A_profile_gets_the_given_names_that_lead_to_members(string given, string expected)
    {
        IPAddress a = IPAddress.Parse("10.0.0.1"), b = IPAddress.Parse("10.0.0.2");
        var names = new HostNameSubstitution
        {
            Resolve = name => Task.FromResult<IPAddress[]>(name switch
            {
                "a" => [a],
                "b" => [b],
                "all" => [a, b],
                "balancer" => [IPAddress.Parse("10.0.0.9")],
                _ => throw new SocketException((int)SocketError.HostNotFound),
            }),
        };

        Assert.Equal(expected.Split(',').Select(host => $"https://{host}:2379"),
            await names.ApplyAsync([$"https://{a}:2379", $"https://{b}:2379"], given.Split(',')));
    }

    [Theory]
    [InlineData("cluster secret new ~/s", "already exists")]
    [InlineData("cluster secret new", "takes the path of one file")]
    [InlineData("cluster secret rotate ~/s", "Finish that rotation first")]
    [InlineData("cluster secret rotate ~/p", "is not a valid cluster secret")]
    [InlineData("cluster secret retire ~/s --force -w table", "--write-out must be simple or json")]
    [InlineData("cluster issue a", "needs --cluster-secret")]
    [InlineData("--cluster-secret=~/s cluster issue a", "give --endpoints")]
    [InlineData("--cluster-secret=~/s --endpoints=http://a:1 cluster issue a", "hosts or https URLs")]
    [InlineData("--cluster-secret=~/s --profile=~/p cluster issue a --out=~/p", "--force replaces it")]
    [InlineData("--cluster-secret=~/s --profile=~/p cluster issue a --out=~/s --force", "is not a valid profile")]
    [InlineData("--cluster-secret=~/s --profile=~/p cluster issue ../a", "not usable as a file name")]
    [InlineData("--cluster-secret=~/s cluster issue a --for=member --hosts=a:2379 --out=~/go", "neither a host name")]
    [InlineData("--profile=~/p --insecure-skip-tls-verify get a", "--profile provides the certificates")]
    [InlineData("--profile=~/s get a", "is not a valid profile")]
    public async Task A_mistake_is_named_and_changes_no_file(string command, string message)
    {
        await SucceedsAsync("cluster secret new ~/s");
        await SucceedsAsync("cluster secret rotate ~/s");
        await SucceedsAsync("--cluster-secret=~/s --endpoints=127.0.0.1:1 cluster issue root --out=~/p");
        string[] before = ReadAll();

        (int code, _, string error) = await RunAsync(command);

        Assert.NotEqual(0, code);
        Assert.Contains(message, error);
        Assert.Equal(before, ReadAll());
    }

    [Theory]
    [InlineData("get a", "absent.profile")]
    [InlineData("cluster issue a", "absent.secret")]
    public async Task A_profile_overrides_the_variable_of_the_secret_unless_the_command_needs_that(string command, string read)
    {
        (_, _, string error) = await InProcessEtcdctl.RunAsync(
            [.. command.Split(' '), $"--endpoints=unix:{_directory}/s", $"--profile={_directory}/absent.profile"],
            environment: ("ETCDCTL_CLUSTER_SECRET", $"{_directory}/absent.secret"));

        Assert.Contains(read, error);
    }

    [Fact]
    public async Task A_retirement_that_is_refused_does_not_suggest_force()
    {
        await using EtcdServer server = await StartAsync();
        File.Copy($"{_directory}/s", $"{_directory}/next");
        await SucceedsAsync("cluster secret rotate ~/next");

        (_, _, string error) = await RunAsync($"cluster secret retire ~/next --endpoints={server.ClientUrls[0]} {Patient}");

        Assert.EndsWith("No member has this secret yet: copy it to all of them first.\n", error);
    }

    [Fact]
    public async Task The_advice_for_the_destination_of_a_mirror_names_its_own_flags()
    {
        await using EtcdServer server = await StartAsync();
        await SucceedsAsync("cluster secret new ~/other");
        await SucceedsAsync("--cluster-secret=~/other cluster issue root --pem --out=~/root");

        // The login fails, which ends the command before it connects to the source.
        (_, _, string error) = await RunAsync(
            $"make-mirror {server.ClientUrls[0]} --dest-cacert=~/root/ca.crt --dest-user=a:b --endpoints=unix:~/x"
            + " --dial-timeout=5s");

        Assert.Contains("give a current --dest-profile or --dest-cacert", error);
    }

    [Fact]
    [LinuxOnly]
    public async Task Cluster_init_names_a_waiting_host_with_another_secret_whichever_host_it_asks()
    {
        using var stop = new CancellationTokenSource();
        string[] names = ["ours", "other"];
        List<Task> hosts = [];
        foreach (string name in names)
        {
            await SucceedsAsync($"cluster secret new ~/{name}.secret");
            Directory.CreateDirectory($"{_directory}/{name}");
            hosts.Add(EtcdServer.StartAsync(new EtcdServerOptions
            {
                Name = name,
                DataDirectory = $"{_directory}/{name}/data",
                ListenClientUrls = [UrlOf(name)],
                ListenPeerUrls = ["https://127.0.0.1:0"],
                Join = [.. names.Select(UrlOf)],
                Flags = { ["cluster-secret"] = $"{_directory}/{name}.secret" },
            }, stop.Token));
        }

        try
        {
            await SaysAsync("ours", "ours cannot join: the host has another cluster secret");
            await SaysAsync("other", "which belongs to another cluster secret");
        }
        finally
        {
            await stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(hosts));
        }

        string UrlOf(string name) => $"unixs://{_directory}/{name}/localhost";

        Task SaysAsync(string asked, string text)
        {
            string command = $"cluster init --cluster-secret=~/ours.secret --endpoints={UrlOf(asked)} --wait=0s", error = "";
            return Eventually.HoldsAsync(
                async () => (error = (await RunAsync(command)).Error).Contains(text, StringComparison.Ordinal), () => error);
        }
    }

    [Fact]
    public async Task Cluster_init_writes_the_profile_even_if_its_time_runs_out_before_all_voters_have_joined()
    {
        await using EtcdServer server = await StartAsync();
        string init = $"cluster init --cluster-secret=~/s --endpoints={server.ClientUrls[0]} --profile-out=~/admin --wait=0s";
        (int Code, string Output, string Error) last = default;

        await Eventually.HoldsAsync(async () => (last = await RunAsync($"{init} --size=3")).Error.Contains("1 of 3 voters"),
            () => $"{last}");

        Assert.Equal(1, last.Code);
        await SucceedsAsync("--profile=~/admin member list");
    }

    private async Task<EtcdServer> StartAsync()
    {
        await SucceedsAsync("cluster secret new ~/s");
        return await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = $"{_directory}/data",
            ListenClientUrls = ["https://127.0.0.1:0"],
            ListenPeerUrls = ["https://127.0.0.1:0"],
            Flags = { ["cluster-secret"] = $"{_directory}/s" },
        });
    }

    private X509Certificate2 Read(string path) => X509CertificateLoader.LoadCertificateFromFile(Path.Combine(_directory, path));

    private string[] ReadAll() => [.. Directory.GetFileSystemEntries(_directory).Order().Select(File.ReadAllText)];

    private Task<(int Code, string Output, string Error)> RunAsync(string command) =>
        InProcessEtcdctl.RunAsync([.. command.Split(' ').Select(word => word.Replace("~", _directory))]);

    private async Task SucceedsAsync(string command)
    {
        (int code, _, string error) = await RunAsync(command);
        Assert.Equal((0, ""), (code, error));
    }
}
