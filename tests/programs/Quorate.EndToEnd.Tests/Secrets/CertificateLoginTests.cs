using System.Net.WebSockets;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>
/// Who is admitted as whom. The users ann, pod and bob may each read only the key of that name, so the keys that a caller can
/// read show its user. The first member has the secret, the second --external-ca-file, and the third etcd's TLS flags alone.
/// </summary>
public sealed class CertificateLoginTests : IAsyncDisposable
{
    private const string Pod = "spiffe://corp/ns/pay/sa/api";
    private const string All = "ann pod bob";
    private const string Refusals = "denied|is empty|auth token|bad cert|CommonName";

    private static readonly string[] s_relayHeaders =
        ["Sec-Fetch-Site: same-origin", "Forwarded: for=a", "Via: 1.1 a", "X-Forwarded-For: a", "x-forwarded-proto: https"];

    /// <summary>
    /// The users over gRPC and over JSON: if the CA is external, if it is only in etcd's CA file, and if it is in both. With
    /// etcd's file, gRPC denies a nameless certificate instead of asking for a name.
    /// </summary>
    private static readonly (string Names, string External, string EtcdFlags, string Both)[] s_table =
    [
        ("CN=ann", "ann/ann", "ann/nameless", "ann/ann"),
        (Pod, "pod/pod", "denied/nameless", "pod/pod"),
        ($"CN=ann|{Pod}", "pod/pod", "ann/nameless", "pod/pod"),
        ("CN=ann|spiffe://corp/unknown", "nameless/nameless", "ann/nameless", "denied/nameless"),
        ("CN=ann|urn:a", "ann/ann", "ann/nameless", "ann/ann"),
        ("CN=unknown", "denied/denied", "denied/nameless", "denied/denied"),
        ($"{Pod}|spiffe://corp/second", "nameless/nameless", "denied/nameless", "denied/nameless"),
        ("ann", "nameless/nameless", "denied/nameless", "denied/nameless"),
        ("OU=ann", "nameless/nameless", "denied/nameless", "denied/nameless"),
        ("CN=admin", $"{All}/nameless", $"{All}/nameless", $"{All}/nameless"),
        ("CN=root", "refused/refused", $"{All}/nameless", $"{All}/nameless"),
    ];

    private readonly ExternalCaCluster _cluster = new() { SecondHasFlags = true };
    private readonly List<string> _wrong = [];

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Each_certificate_logs_in_as_its_user_over_gRPC_JSON_and_WebSocket_unless_a_token_or_a_relay_is_involved()
    {
        await StartAsync();
        foreach ((string names, string external, string etcdFlags, _) in s_table)
        {
            await CheckAsync(names, _cluster.Members[0], external);
            await CheckAsync(names, _cluster.Members[1], external);
            await CheckAsync(names, _cluster.Members[2], etcdFlags);
        }

        await _cluster.Members[2].KillAsync();
        _cluster.Members[2].ExtraArguments.Add($"--external-ca-file={_cluster.Issuer.CaFile}");
        _cluster.Members[2].Start(_cluster.InitialCluster);
        await CatchUpAsync();
        foreach ((string names, _, _, string both) in s_table)
        {
            await CheckAsync(names, _cluster.Members[2], both);
        }

        Assert.True(_wrong.Count == 0, string.Join('\n', _wrong));
    }

    [Fact]
    public async Task The_reserved_roles_that_replace_root_do_not_log_in_by_certificate_over_JSON_either()
    {
        await StartAsync();
        foreach ((string role, string users) in
            ((string, string)[])[("maintainer", "ann/nameless"), ("backup", $"{All}/nameless")])
        {
            await _cluster.Admin.RunAsync("role", "add", $"quorate-{role}");
            await _cluster.Admin.RunAsync("user", "grant-role", "ann", $"quorate-{role}");
            await CatchUpAsync();
            await CheckAsync("CN=ann", _cluster.Members[0], users);
            await _cluster.Admin.RunAsync("role", "delete", $"quorate-{role}");
        }

        Assert.True(_wrong.Count == 0, string.Join('\n', _wrong));
    }

    /// <summary>The one difference is that Go etcd refuses any JSON request with a common name, even one with a token.</summary>
    [Fact]
    [Interop]
    public async Task The_column_for_the_flags_of_etcd_is_what_Go_etcd_does()
    {
        await StartAsync(GoEtcd.Newest);
        string url = _cluster.Members[2].Host.ClientUrl;
        foreach ((string names, _, string etcdFlags, _) in s_table)
        {
            ExternalIssuer.Files files = _cluster.Issuer.Issue("caller", names);
            EtcdClientOptions options = _cluster.OptionsOf(files, url);
            using var http = new HttpClient(_cluster.HandlerOf(files));

            // Without this header, Go's gateway is judged by its own certificate (spec 03 §6.6).
            http.DefaultRequestHeaders.Add("Accept", "*/*");
            bool hasCommonName = names.StartsWith("CN=", StringComparison.Ordinal);

            Assert.Equal((names, hasCommonName ? etcdFlags.Replace("/nameless", "/common name") : etcdFlags),
                (names, $"{await OverGrpcAsync(options)}/{await OverJsonAsync(http, url)}"));
            Assert.Equal("bob", await OverGrpcAsync(options with { User = "bob", Password = "secret" }));
            Assert.Equal(hasCommonName ? "common name" : "bob",
                await OverJsonAsync(http, url, $"Authorization: {await LogInAsync(http, url)}"));
        }
    }

    [Fact]
    public async Task The_URI_of_a_proxy_logs_in_none_of_its_clients_and_that_of_etcdctl_serves_its_console_limits_and_audit_log()
    {
        string audit = $"{_cluster.Folder}/audit.log", url = _cluster.Members[0].Host.ClientUrl;
        _cluster.Members[0].ExtraArguments.Add($"--audit-log={audit}");
        await StartAsync();
        ExternalIssuer.Files pod = _cluster.Issuer.Issue("pod", Pod);
        string[] flags = [$"--endpoints={url}", $"--cacert={_cluster.CaFile}", $"--cert={pod.Cert}", $"--key={pod.Key}"];

        string listener = $"{Host.Loopback().Address}:2379";
        await using var proxy = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--listen-addr={listener}", $"--data-dir={_cluster.Folder}/proxy", .. flags]);
        await proxy.PrintedAsync("successfully notified init daemon");
        EtcdClientOptions through = Patient.Options with { Endpoints = [$"http://{listener}"] };
        Assert.Equal("nameless", await OverGrpcAsync(through));
        Assert.Equal("bob", await OverGrpcAsync(through with { User = "bob", Password = "secret" }));

        foreach (string header in (string[])["forwarded", "x-forwarded-for"])
        {
            await using var relay = new EtcdClient(_cluster.OptionsOf(pod, url));
            EtcdException refusal = await Assert.ThrowsAsync<EtcdException>(() => relay.CallAsync((calls, options) =>
                new KV.KVClient(calls).RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("pod") },
                    options.WithHeaders([new(header, "a")])), isRead: true));
            Assert.Equal(EtcdErrorKind.UserNameEmpty, refusal.Kind);
        }

        await using var console = RunningProgram.Start(Programs.Etcdctl, [.. flags, .. SecretCluster.Timeouts, "console"]);
        await console.PrintedAsync("/console/");
        using var browser = new HttpClient();
        Assert.Equal("pod", await OverJsonAsync(browser, Regex.Match(console.Output, @"(http://\S+)/console/").Groups[1].Value));

        await _cluster.Admin.RunAsync("limit", "set", "user", Pod, "--leases=1");
        Ctl ctl = new(Programs.Etcdctl, url) { Options = [.. flags[1..], .. SecretCluster.Timeouts] };
        await ctl.RunAsync("put", "pod", "1");
        await ctl.RunAsync("lease", "grant", "600");
        Assert.Contains(Pod, (await ctl.TryAsync("lease", "grant", "600")).Error);
        await Eventually.HoldsAsync(() => File.ReadAllText(audit).Contains($"\"user\":\"{Pod}\"", StringComparison.Ordinal));
    }

    private static Task<string> OverJsonAsync(HttpClient http, string url, string? header = null) =>
        IdentifyAsync(key => PostAsync(http, $"{url}/v3/kv/range", RequestFor(key), header));

    private static Task<string> OverWebSocketAsync(HttpClient http, string url, string? token = null, string? origin = null) =>
        IdentifyAsync(async key =>
        {
            using var socket = new ClientWebSocket();
            if (origin is not null)
            {
                socket.Options.SetRequestHeader("Origin", origin);
            }

            Array.ForEach<string>(token is null ? [] : ["Bearer", token], socket.Options.AddSubProtocol);
            await socket.ConnectAsync(new Uri($"wss{url["https".Length..]}/v3/kv/range"), http, CancellationToken.None);
            await socket.SendAsync(Encoding.UTF8.GetBytes(RequestFor(key)), WebSocketMessageType.Text, true, default);
            byte[] answer = new byte[4096];
            return Encoding.UTF8.GetString(answer, 0, (await socket.ReceiveAsync(answer, CancellationToken.None)).Count);
        });

    private static async Task<string> OverGrpcAsync(EtcdClientOptions options)
    {
        await using var client = new EtcdClient(options);
        return await IdentifyAsync(async key => $"header {await client.GetAsync(key)}");
    }

    /// <summary>Returns the keys that the caller can read or, if there is none, why not.</summary>
    /// <param name="read">Returns the text of the answer, which contains "header" if the read has succeeded.</param>
    private static async Task<string> IdentifyAsync(Func<string, Task<string>> read)
    {
        List<string> readable = [];
        string answer = "";
        foreach (string key in All.Split(' '))
        {
            Exception? error = await Record.ExceptionAsync(async () => answer = await read(key));
            answer = error is null ? answer : $"error: {error.Message} {error.GetBaseException().Message}";
            readable.AddRange(Regex.IsMatch(answer, "^({\")?header") ? [key] : []);
        }

        return readable.Count > 0 ? string.Join(' ', readable) : Regex.Match(answer, Refusals).Value switch
        {
            "denied" => "denied",
            "is empty" => "nameless",
            "auth token" => "bad token",
            "bad cert" => "refused",
            "CommonName" => "common name",
            _ => answer,
        };
    }

    private static string RequestFor(string key) => $$"""{"key":"{{Convert.ToBase64String(Encoding.UTF8.GetBytes(key))}}"}""";

    private static async Task<string> PostAsync(HttpClient http, string url, string body, string? header = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new StringContent(body) };
        if (header?.Split(": ") is [var name, var value])
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        using HttpResponseMessage response = await http.SendAsync(request);
        return await response.Content.ReadAsStringAsync();
    }

    private static async Task<string> LogInAsync(HttpClient http, string url) => Regex.Match(
        await PostAsync(http, $"{url}/v3/auth/authenticate", """{"name":"bob","password":"secret"}"""),
        "\"token\":\"(.*?)\"").Groups[1].Value;

    private async Task CheckAsync(string names, ClusterMember member, string cell)
    {
        (string url, string overGrpc, string overJson) = (member.Host.ClientUrl, cell.Split('/')[0], cell.Split('/')[1]);
        ExternalIssuer.Files files = _cluster.Issuer.Issue("caller", names);
        void Expect(string how, string expected, string actual) =>
            _wrong.AddRange(expected == actual ? [] : [$"{names} at {member.Name} {how}: {actual} instead of {expected}"]);

        EtcdClientOptions options = _cluster.OptionsOf(files, url);
        using var http = new HttpClient(_cluster.HandlerOf(files));
        Expect("over gRPC", overGrpc, await OverGrpcAsync(options));
        Expect("over JSON", overJson, await OverJsonAsync(http, url));
        Expect("over WebSocket", overJson, await OverWebSocketAsync(http, url));
        if (overGrpc == "refused")
        {
            return;
        }

        foreach (string header in s_relayHeaders.Append($"Origin: {url}"))
        {
            Expect($"with {header}", "nameless", await OverJsonAsync(http, url, header));
        }

        string token = await LogInAsync(http, url);
        Expect("from a page's WebSocket", "nameless", await OverWebSocketAsync(http, url, origin: url));
        Expect("with a password", "bob", await OverGrpcAsync(options with { User = "bob", Password = "secret" }));
        Expect("with a token", "bob", await OverJsonAsync(http, url, $"Authorization: {token}"));
        Expect("with a WebSocket's token", "bob", await OverWebSocketAsync(http, url, token));
        Expect("with a bad token over gRPC", "bad token", await OverGrpcAsync(options with { Token = "bad.1" }));
        Expect("with a bad token", "bad token", await OverJsonAsync(http, url, "Authorization: bad.1"));
        Expect("with a WebSocket's bad token", "bad token", await OverWebSocketAsync(http, url, "bad.1"));
    }

    /// <param name="go">The program of the third member; null for Quorate.</param>
    private async Task StartAsync(GoEtcd? go = null)
    {
        string[] version = go is null ? [] : [go.CompatFlag];
        await _cluster.StartAsync(go?.Etcd ?? Programs.Etcd, ["--bcrypt-cost=4", "--election-timeout=5000", .. version]);
        await _cluster.AddUserAsync("ann", "ann");
        await _cluster.AddUserAsync(Pod, "pod");
        await _cluster.AddUserAsync("bob", "bob", "--new-user-password=secret");
        await _cluster.AddUserAsync("admin", "admin");
        await _cluster.Admin.RunAsync("user", "grant-role", "admin", "root");
        await CatchUpAsync();
    }

    /// <summary>The member with etcd's flags does not catch up for a user that it does not know yet.</summary>
    private Task CatchUpAsync() =>
        (_cluster.Admin with { Endpoints = _cluster.Members[2].Host.ClientUrl }).UntilAsync(_ => true, "get", "ann");
}
