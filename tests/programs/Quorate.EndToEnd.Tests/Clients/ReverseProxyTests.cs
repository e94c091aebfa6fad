using System.Text;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Puts Debian's nginx or haproxy in front of three members. Go's etcdctl, curl and nghttp must work through the proxy, even with
/// requests of the maximum size and after a member dies.
/// </summary>
[Interop]
public sealed class ReverseProxyTests : IDisposable
{
    /// <summary>A value size in bytes just below the request limit of 1.5 MiB.</summary>
    private const int LargeValue = 1_500_000;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Etcd_clients_can_call_the_cluster_through_nginx()
    {
        Needs.Require(File.Exists("/usr/sbin/nginx"), "Debian's nginx is not installed");
        await TryAsync((address, members) => RunningProgram.Start("/usr/sbin/nginx", ["-p", _folder, "-e", "stderr", "-c",
            Write("nginx.conf", $$"""
                daemon off;
                master_process off;
                worker_processes 1;
                pid {{_folder}}/nginx.pid;
                events { }
                http {
                    access_log off;
                    client_max_body_size 0;
                    client_body_temp_path {{_folder}}/bodies;
                    proxy_temp_path {{_folder}}/answers;
                    fastcgi_temp_path {{_folder}}/unused1;
                    uwsgi_temp_path {{_folder}}/unused2;
                    scgi_temp_path {{_folder}}/unused3;
                    upstream members { {{string.Concat(members.Select(member => $"server {member}; "))}} }
                    server {
                        listen {{address}}:2379 http2;
                        location / { grpc_pass grpc://members; grpc_read_timeout 1h; }
                    }
                    server {
                        listen {{address}}:2380;
                        location / { proxy_pass http://members; proxy_http_version 1.1; proxy_read_timeout 1h; }
                    }
                }
                """)]));
    }

    [Fact]
    public async Task Etcd_clients_can_call_the_cluster_through_haproxy()
    {
        Needs.Require(File.Exists("/usr/sbin/haproxy"), "Debian's haproxy is not installed");
        string Servers(string[] members, string protocol) => string.Concat(members.Select((member, index) =>
            $"\n    server m{index} {member} {protocol} check inter 500"));
        await TryAsync((address, members) => RunningProgram.Start("/usr/sbin/haproxy", ["-f",
            Write("haproxy.cfg", $"""
                defaults
                    mode http
                    timeout connect 2s
                    timeout client 1h
                    timeout server 1h
                    retries 3
                    option redispatch
                    option httpchk GET /health
                frontend grpc
                    bind {address}:2379 proto h2
                    default_backend members2
                frontend json
                    bind {address}:2380
                    default_backend members1
                backend members2{Servers(members, "proto h2 check-proto h1")}
                backend members1{Servers(members, "")}

                """)]));
    }

    /// <summary>As in Go etcd, the JSON gateway accepts HTTP/2 only over TLS. Cleartext HTTP/2 is reserved for gRPC.</summary>
    [Fact]
    public async Task Curl_and_nghttp_can_call_a_member_over_HTTP2_with_TLS()
    {
        Needs.Require(File.Exists("/usr/bin/curl") && File.Exists("/usr/bin/nghttp"), "curl or nghttp is not installed");
        string address = Host.Loopback().Address, url = $"https://{address}:2379", peers = $"http://{address}:2380";
        await using RunningProgram member = RunningProgram.Start(Programs.Etcd,
        [
            "--data-dir", Path.Combine(_folder, "data"), "--auto-tls",
            "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", $"default={peers}",
        ]);
        await Eventually.HoldsAsync(() => Task.FromResult(
            member.Output.Contains("ready to serve client requests", StringComparison.Ordinal)), () => member.Output);
        await SendJsonAsync("--http2", url, new string('x', LargeValue));
        Assert.Contains("{\"health\":\"true\"", await Command.OutputAsync("/usr/bin/nghttp", [$"{url}/health"]),
            StringComparison.Ordinal);
    }

    private async Task SendJsonAsync(string version, string url, string value)
    {
        string key = Base64("json"), file = Write("put.json", $$"""{"key":"{{key}}","value":"{{Base64(value)}}"}""");
        Assert.Contains("\"revision\"", await CurlAsync("/v3/kv/put", $"@{file}"), StringComparison.Ordinal);
        Assert.Contains(Base64(value), await CurlAsync("/v3/kv/range", $$"""{"key":"{{key}}"}"""), StringComparison.Ordinal);

        Task<string> CurlAsync(string path, string data) => Command.OutputAsync("/usr/bin/curl",
            ["-sS", "--insecure", "--max-time", "60", version, url + path, "--data-binary", data]);
    }

    private async Task TryAsync(Func<string, string[], RunningProgram> start)
    {
        Needs.Require(File.Exists("/usr/bin/curl"), "curl is not installed");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        string address = Host.Loopback().Address;
        await using RunningProgram proxy = start(address,
            [.. cluster.Members.Select(member => $"{member.Host.Address}:2379")]);
        var ctl = new Ctl(GoEtcd.Newest.Etcdctl, $"http://{address}:2379");
        await ctl.UntilAsync(output => output == "OK\n", "put", "a", "1");

        string large = new('x', LargeValue);
        Assert.Equal((0, "OK\n"), await OfAsync(ctl.TryWithInputAsync(large, "put", "large")));
        Assert.Equal(large, (await ctl.RunAsync("get", "large", "--print-value-only")).TrimEnd());
        await using (RunningProgram watch =
            RunningProgram.Start(ctl.Program, [$"--endpoints={ctl.Endpoints}", "watch", "a", "--rev=1"]))
        {
            await Eventually.HoldsAsync(() => Task.FromResult(watch.Output == "PUT\na\n1\n"), () => watch.Output);
        }

        await SendJsonAsync("--http1.1", $"http://{address}:2380", large);

        await cluster.Members[0].KillAsync();
        for (int call = 0; call < 6; call++)
        {
            await ctl.UntilAsync(output => output == "OK\n", "put", "a", $"{call}");
        }

        Assert.Equal("a\n5\n", await ctl.RunAsync("get", "a"));
    }

    private static async Task<(int ExitCode, string Output)> OfAsync(Task<Command> command) =>
        ((await command).ExitCode, (await command).Output);

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private string Write(string name, string text)
    {
        string path = Path.Combine(_folder, name);
        File.WriteAllText(path, text);
        return path;
    }
}
