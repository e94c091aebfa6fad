using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>A member does not start without a restriction of access that its settings ask for.</summary>
public sealed class AccessRestrictionTests : IDisposable
{
    private const string Clients = "client-transport-security";
    private const string Peers = "peer-transport-security";

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void The_items_of_a_list_are_trimmed_and_an_empty_list_counts_as_absent()
    {
        EtcdOptions options = Start($$"""
            {{Peers}}: {trusted-ca-file: ca, allowed-cn: "a, b"}
            log-outputs: []
            """);

        Assert.Equal(["a", "b"], options.Security.PeerCertAllowedCn.Value);
        Assert.Equal(["a", "b"],
            Quorate.Replication.Start.Bootstrap.InitialCluster.Parse("a=http://a:1, b=http://b:1, ")
                .Select(member => member.Name));
    }

    [Fact]
    public void A_file_can_name_the_revocation_lists()
    {
        var tls = new TlsSettingsFactory(Start($$"""
            {{Clients}}: {trusted-ca-file: ca, crl-file: a.crl}
            {{Peers}}: {trusted-ca-file: ca, crl-file: b.crl}
            """), EtcdLog.Default);

        Assert.Equal(("a.crl", "b.crl"), (tls.Clients.CrlFile, tls.Peers.CrlFile));
    }

    [Theory]
    [InlineData("client-cert-auth: yes", 1, $"{Clients}: client-cert-auth")]
    [InlineData("peer-client-cert-auth: true", 1, $"{Peers}: client-cert-auth")]
    [InlineData($"{Clients}:\n  client-cert-auth: true\ntrusted-ca-file: ca", 3, $"{Clients}: trusted-ca-file")]
    [InlineData($"{Clients}: {{trusted-ca-file: ca}}\nclient-crl-file: a.crl", 2, $"{Clients}: crl-file")]
    [InlineData($"{Clients}: {{trusted-ca-file: ca}}\npeer-security:\n  trusted-ca-file: ca", 3, $"{Peers}: trusted-ca-file")]
    [InlineData($"{Peers}:\n  trusted-ca-file: ca\n  allowed_cn: [m1]", 3, $"{Peers}: allowed-cn")]
    [InlineData($"{Peers}:\n  peer-cert-allowed-hostname: a", 2, $"{Peers}: allowed-hostname")]
    [InlineData($"{Clients}:\n  tls-min-version: TLS1.3", 2, "tls-min-version")]
    [InlineData($"name: a\n---\n{Clients}:\n  client-cert-auth: true", 4, $"{Clients}: client-cert-auth")]
    [InlineData($"{Clients}:\n  client-cert-auht: true", 2, $"{Clients}: client-cert-auth")]
    [InlineData($"{Clients}:\n  ca-file: ca", 2, $"{Clients}: trusted-ca-file")]
    [InlineData($"{Peers}:\n  trusted-ca: ca", 2, $"{Peers}: trusted-ca-file")]
    [InlineData($"{Clients}:\n  trusted-ca-file: ca\n  crl: a", 3, $"{Clients}: crl-file")]
    [InlineData($"{Clients}:\n  trused-ca-file: ca", 2, $"{Clients}: trusted-ca-file")]
    [InlineData("external-ca-file: ca", 1, $"{Clients}: external-ca-file")]
    [InlineData("ca-file: ca", 1, $"{Clients}: trusted-ca-file")]
    [InlineData("host_whitelist: a", 1, "host-whitelist")]
    [InlineData("join: a\ncert-file: a.crt", 2, $"{Clients}: cert-file")]
    public void A_misplaced_restriction_prevents_the_start(string text, int line, string key)
    {
        string error = Assert.Throws<OptionsException>(() => Start(text)).Message;

        Assert.StartsWith($"{_file} line {line}: ", error);
        Assert.Contains(Advice(key), error);
    }

    [Theory]
    [InlineData("name: a", "--client-cert-auth", $"{Clients}: client-cert-auth")]
    [InlineData($"{Clients}: {{client-cert-auth: false}}", "ETCD_CLIENT_CERT_AUTH=\"true\"", $"{Clients}: client-cert-auth")]
    [InlineData($"{Clients}: {{trusted-ca-file: ca}}", "--client-crl-file=a.crl", $"{Clients}: crl-file")]
    [InlineData("cluster-secret: s", "ETCD_PEER_CRL_FILE=a.crl", $"{Peers}: crl-file")]
    [InlineData("cors: '*'", "--cors=http://a:80", "cors")]
    [InlineData("name: a", "--cipher-suites=A", "cipher-suites")]
    [InlineData("name: a", "--console=read-only", "console")]
    [InlineData("name: a", "--enable-grpc-gateway=false", "enable-grpc-gateway")]
    public void A_restriction_beside_a_file_that_lacks_it_prevents_the_start(string text, string setting, string key)
    {
        string error = Assert.Throws<OptionsException>(() => Start(text, setting)).Message;

        Assert.StartsWith($"{setting.Split('=')[0]} would be ignored beside --config-file", error);
        Assert.Contains(Advice(key), error);
    }

    [Theory]
    [InlineData($"{Clients}: {{client-cert-auth: true}}\nclient-cert-auth: true", "--client-cert-auth")]
    [InlineData($"{Clients}: {{trusted-ca-file: ca}}\nclient-cert-auth: true", "ETCD_TRUSTED_CA_FILE=other")]
    [InlineData("cluster-secret: s\ntrusted-ca-file: ca", "--peer-client-cert-auth")]
    [InlineData("client-cert-auth: no\ntrusted-ca-file:\nallowed-cn: []\ncors: ''", "ETCD_PEER_CLIENT_CERT_AUTH=false")]
    [InlineData("client-cert-file: a.crt\ncore: a\nca-file: ''", "--name=a")]
    [InlineData("client-urls: a\npeer-url: a\ns3: {ca-file: ca, clientUrl: a}", "--name=a")]
    [InlineData("cert-file: a.crt", "ETCD_TRUSTED_CA_FILE=")]
    [InlineData("host_whitelist: '*'", "--cors=http://a:80")]
    [InlineData($"shared: &tls {{trusted-ca-file: ca}}\n{Peers}: *tls", "--tls-min-version=TLS1.2")]
    [InlineData($"{Clients}: {{client-cert-auth: true, client-cert-auth: false}}", "--console=true")]
    public void A_setting_may_be_ignored_if_it_restricts_nothing_more(string text, string setting) =>
        Assert.True(Start(text, setting).IsFromFile);

    [Theory]
    [InlineData("--client-crl-file=a", "--trusted-ca-file")]
    [InlineData("--client-cert-allowed-hostname=a", "--trusted-ca-file")]
    [InlineData("--peer-crl-file=a", "--peer-trusted-ca-file")]
    [InlineData("--peer-cert-allowed-cn=a", "--peer-trusted-ca-file")]
    public void A_check_of_certificates_needs_a_port_that_demands_them(string check, string demand)
    {
        static void Validate(params string[] flags) =>
            EtcdOptions.FromCommandLine(flags, new Dictionary<string, string>()).Validate();

        Assert.EndsWith($"demands no certificates; add {demand}", Assert.Throws<OptionsException>(() => Validate(check)).Message);
        Validate(check, $"{demand}=ca");
    }

    [Theory]
    [InlineData("client", "--trusted-ca-file=ca", "--client-crl-file=a")]
    [InlineData("peer", "--peer-trusted-ca-file=ca", "--peer-crl-file=a")]
    public void A_port_without_TLS_that_is_to_demand_certificates_is_a_concern_and_takes_no_revocation_list(string port,
        string demand, string list)
    {
        EtcdOptions Options(string url, params string[] flags) => EtcdOptions.FromCommandLine(
            [$"--listen-{port}-urls={url}", "--advertise-client-urls=http://a:1", .. flags], new Dictionary<string, string>());

        Assert.Contains($"its {port} URLs use http",
            Assert.Single(PlainPortCheck.FindConcerns(Options("http://0.0.0.0:1", demand), 1)).Text);
        Assert.Empty(PlainPortCheck.FindConcerns(Options("http://127.0.0.1:1", demand), 1));
        Assert.Empty(PlainPortCheck.FindConcerns(Options("https://0.0.0.0:1", demand), 1));
        Assert.Empty(PlainPortCheck.FindConcerns(Options("http://0.0.0.0:1"), 1));
        Assert.Contains("its port has no TLS",
            Assert.Throws<OptionsException>(() => Options("http://0.0.0.0:1", demand, list).Validate()).Message);
    }

    [Theory]
    [InlineData("--listen-client-http-urls=https://127.0.0.1:2", "--trusted-ca-file=ca", "--client-crl-file=a")]
    [InlineData("--listen-peer-urls=http://0.0.0.0:2", "--peer-trusted-ca-file=ca", "--peer-cert-allowed-cn=a")]
    public void A_list_for_the_HTTP_port_alone_and_the_flags_of_a_move_to_TLS_are_accepted(params string[] flags) =>
        EtcdOptions.FromCommandLine(["--listen-client-urls=http://127.0.0.1:1", "--advertise-client-urls=http://a:1", .. flags],
            new Dictionary<string, string>()).Validate();

    [Theory]
    [InlineData("--client-cert-auth", true, true)]
    [InlineData("--peer-client-cert-auth", true, true)]
    [InlineData("--client-cert-auth --auto-tls --cert-file=a", true, true)]
    [InlineData("--client-cert-auth --client-cert-allowed-hostname=a", false, true)]
    [InlineData("--peer-client-cert-auth --peer-cert-allowed-cn=a", false, true)]
    [InlineData("--client-cert-auth --auto-tls --client-crl-file=a", false, true)]
    [InlineData("--peer-client-cert-auth --peer-auto-tls --peer-client-cert-file=a", false, true)]
    [InlineData("--client-cert-auth --listen-client-urls=http://127.0.0.1:1", false, false)]
    [InlineData("--client-cert-auth --trusted-ca-file=a", false, false)]
    [InlineData("--client-cert-auth --external-ca-file=a", false, false)]
    [InlineData("--client-cert-auth --peer-client-cert-auth --cluster-secret=s", false, false)]
    public void A_demand_for_certificates_without_a_CA_stops_a_new_member_or_is_a_concern(string flags, bool stops,
        bool isConcern)
    {
        EtcdOptions options = EtcdOptions.FromCommandLine(
            ["--listen-client-urls=https://0.0.0.0:1", "--listen-peer-urls=https://0.0.0.0:2", .. flags.Split(' ')],
            new Dictionary<string, string>());

        Assert.Equal(stops, Record.Exception(() => MissingCaCheck.CheckNewMember(options)) is OptionsException);
        Assert.Equal(isConcern, MissingCaCheck.FindConcerns(options, 1).Any(each => each.Text.Contains("system's store")));
    }

    [Theory]
    [InlineData("--auto-tls --client-cert-auth", "client port, because it ignores --client-cert-auth beside")]
    [InlineData("--peer-auto-tls --peer-client-cert-auth", "peer port, because it ignores --peer-client-cert-auth beside")]
    [InlineData("--peer-auto-tls --peer-trusted-ca-file=a --peer-crl-file=b", "--peer-trusted-ca-file and --peer-crl-file")]
    [InlineData("--auto-tls --peer-auto-tls", null)]
    [InlineData("--auto-tls --client-cert-auth --trusted-ca-file=a", null)]
    [InlineData("--auto-tls --client-cert-auth --external-ca-file=a", null)]
    [InlineData("--peer-auto-tls --peer-cert-file=a --peer-trusted-ca-file=a", null)]
    [InlineData("--peer-auto-tls --peer-client-cert-file=a --peer-trusted-ca-file=a", null)]
    public void A_port_that_ignores_its_checks_beside_a_generated_certificate_is_unprotected(string flags, string? text)
    {
        EtcdOptions options = EtcdOptions.FromCommandLine(
            ["--listen-client-urls=https://0.0.0.0:1", "--listen-peer-urls=https://0.0.0.0:2", .. flags.Split(' ')],
            new Dictionary<string, string>());

        Assert.Equal(text is null ? [] : [true], MissingCaCheck.FindConcerns(options, 1)
            .Select(each => each.Kind == ConcernKind.Unprotected && each.Text.Contains(text!)));
    }

    [Theory]
    [InlineData("ETCD_CLUSTER_SECRET_FILE", true)]
    [InlineData("ETCD_CLUSTER_SECRET_PATH", true)]
    [InlineData("ETCD_CLUSTERSECRET", true)]
    [InlineData("ETCD_CLUSTER_SECERT", true)]
    [InlineData("etcd_cluster_secret", true)]
    [InlineData("ETCD_CLUSTER_SERVICE_HOST", false)]
    [InlineData("ETCD_CLUSTER_STATE", false)]
    [InlineData("ETCDCTL_CLUSTER_SECRET", false)]
    public void A_variable_that_resembles_that_of_the_secret_stops_a_new_member_without_one(string name, bool stops)
    {
        Dictionary<string, string> environment = new() { [name] = "s" };

        AssertIneffective(stops ? $"{name} is ignored" : null, EtcdOptions.FromCommandLine([], environment));
        AssertIneffective(stops ? $"{name} is ignored" : null, Start("name: a", $"{name}=s"));
        AssertIneffective(null, EtcdOptions.FromCommandLine(["--cluster-secret=s"], environment));
    }

    [Theory]
    [InlineData($"{Clients}:\n  external-trusted-ca-file: ca", "line 2: external-trusted-ca-file is ignored")]
    [InlineData("extrenal_client_cas: [ca]", $"set external-ca-file in the section {Clients}")]
    [InlineData("name: a", "ETCD_EXTERNAL_CA is ignored", "ETCD_EXTERNAL_CA=ca")]
    [InlineData($"{Clients}:\n  external-ca-file: ca", "because the client URLs use http")]
    [InlineData($"{Clients}: {{external-ca-file: ca, external-cas-list: ca}}\nlisten-client-urls: https://0.0.0.0:1", null)]
    [InlineData($"{Clients}: {{external-ca-file: ca}}\ncluster-secret: s\ncluster-secret-allow-http: true", null)]
    [InlineData($"{Clients}: {{trusted-ca-file: ca}}", null, "ETCD_EXTERNAL_CA=ca")]
    [InlineData("external-trusted-ca-file: ''\ninternal-ca: a\nexternal-cache: a\nexternal: {caFile: a}", null)]
    public void External_CAs_that_have_no_effect_stop_a_new_member(string text, string? problem, params string[] settings) =>
        AssertIneffective(problem, Start(text, settings));

    [Theory]
    [InlineData("ETCD_CA_FILE", "--trusted-ca-file=a", "--peer-trusted-ca-file=a")]
    [InlineData("ETCD_PEER_CA_FILE", "--peer-trusted-ca-file=a", "--trusted-ca-file=a")]
    public void An_old_variable_for_a_CA_is_a_concern_if_its_port_demands_no_certificates(string name, string own, string other)
    {
        IEnumerable<Concern> Find(string flag, string value) => MissingCaCheck.FindConcerns(
            EtcdOptions.FromCommandLine([flag], new Dictionary<string, string> { [name] = value }).With(), 1);

        Assert.Contains($"ignores {name}", Assert.Single(Find(other, "ca")).Text);
        Assert.Empty(Find(own, "ca"));
        Assert.Empty(Find(other, ""));
    }

    /// <param name="problem">What stops a member without data, and is a concern for others; null for nothing.</param>
    private static void AssertIneffective(string? problem, EtcdOptions options)
    {
        Exception? error = Record.Exception(() => IneffectiveSettingsCheck.CheckNewMember(options));
        string[] texts = [.. IneffectiveSettingsCheck.FindConcerns(options.With(), 1).Select(each => each.Text)];

        Assert.Equal(problem is null ? (false, 0) : (true, 1), (error is OptionsException, texts.Length));
        Assert.All(texts, text => Assert.Contains(problem!, text));
    }

    private static string Advice(string key) =>
        key.Split(": ") is [var section, var name] ? $"set {name} in the section {section} " : $"set {key} at the top level ";

    /// <param name="settings">Flags, and variables as NAME=VALUE.</param>
    private EtcdOptions Start(string text, params string[] settings)
    {
        File.WriteAllText(_file, text);
        var options = EtcdOptions.FromCommandLine([$"--config-file={_file}", .. settings.Where(each => each[0] == '-')],
            settings.Where(each => each[0] != '-').ToDictionary(each => each.Split('=')[0], each => each.Split('=')[1]));
        options.Validate();
        return options;
    }
}
