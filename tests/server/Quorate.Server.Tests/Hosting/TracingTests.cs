using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>The traces, debug log and diagnostic pages of a server (spec 06 §14.4, §16).</summary>
public sealed class TracingTests : IDisposable
{
    private readonly List<string> _variables = [];
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-tracing").FullName;
    private readonly Place _place = Place.Find();

    private string ClientUrl => $"http://{_place.Address}:{_place.ClientPort}";

    public void Dispose()
    {
        _variables.ForEach(name => Environment.SetEnvironmentVariable(name, null));
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task The_server_exports_trace_spans_with_request_attributes_to_the_OpenTelemetry_collector()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var received = new MemoryStream();
        await using WebApplication collector = Collector(received);
        await collector.StartAsync(cancellation);
        string address = collector.Urls.Single()["http://".Length..];
        await using (await StartAsync("--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000",
            $"--distributed-tracing-address={address}", "--distributed-tracing-service-name=shop-etcd",
                "--distributed-tracing-instance-id=m-7"))
        {
            await using EtcdClient client = Patient.Client(ClientUrl);
            await client.PutAsync("a", "b", cancellation: cancellation);
            await client.GetAsync("a", cancellation: cancellation);
            await client.DeleteAsync("a", cancellation);
            await client.CommitAsync(new EtcdTransaction().Then(Operation.Put("first", "1")), cancellation);
            await client.CompactAsync(3, cancellation: cancellation);
            await using (await client.OpenSessionAsync(TimeSpan.FromSeconds(60), cancellation))
            {
                await using IAsyncEnumerator<WatchBatch> watch =
                    client.WatchAsync("a", new WatchOptions { StartRevision = 3 }, cancellation)
                    .GetAsyncEnumerator(cancellation);
                Assert.True(await watch.MoveNextAsync());
            }
        }

        // The server has stopped, so it has exported all remaining spans.
        string text = Encoding.Latin1.GetString(received.ToArray());
        Assert.All((string[])["etcdserverpb.KV/Put", "shop-etcd", "m-7", "net.sock.peer.addr", "range_begin", "delete_range",
            "compare_len",
            "success_first_key", "is_physical", "lease_grant", "lease_revoke", "progress_notify", "Send raft proposal",
                "Receive raft result"],
            part => Assert.Contains(part, text));
    }

    [Theory]
    [InlineData(":")]
    [InlineData("dns:127.0.0.1:")]
    [InlineData("dns:///127.0.0.1:")]
    [InlineData("http://127.0.0.1:")]
    public async Task The_address_of_the_collector_may_lack_a_host_or_have_a_scheme(string beforePort) =>
        Assert.Contains("etcdserverpb.KV/Put", await ExportAsync(beforePort));

    [Fact]
    public async Task A_malformed_address_of_the_collector_is_logged_and_does_not_end_the_member()
    {
        await using RunningServer server =
            await StartAsync("--enable-distributed-tracing", "--distributed-tracing-address=localhost:port");

        await server.Log.LineAsync("no traces are exported", "is not a valid port");
    }

    [Fact]
    public async Task Spans_have_the_resource_attributes_of_the_environment_unless_a_flag_sets_them()
    {
        Set("OTEL_RESOURCE_ATTRIBUTES", "cloud.region=north-7,service.name=overridden");

        string text = await ExportAsync("127.0.0.1:");

        Assert.Contains("north-7", text);
        Assert.DoesNotContain("overridden", text);
    }

    [Theory]
    [InlineData("tenant=a%2Cb", "[tenant=a,b]")]
    [InlineData("zone=1, tenant = Basic%20YQ==", "[tenant=Basic YQ==]")]
    [InlineData("malformed,in valid=1,line=a%0Ab,tenant=a,", "[tenant=a]")]
    public async Task The_collector_gets_the_valid_headers_of_the_environment(string headers, string expected)
    {
        Set("OTEL_EXPORTER_OTLP_HEADERS", headers);

        Assert.Contains(expected, await ExportAsync("127.0.0.1:"));
    }

    [Fact]
    public async Task The_headers_for_traces_take_the_place_of_the_general_ones()
    {
        Set("OTEL_EXPORTER_OTLP_HEADERS", "tenant=general");
        Set("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "tenant=traces");

        Assert.Contains("[tenant=traces]", await ExportAsync("127.0.0.1:"));
    }

    [Theory]
    [LinuxOnly]
    [InlineData("OTEL_EXPORTER_OTLP_")]
    [InlineData("OTEL_EXPORTER_OTLP_TRACES_")]
    public async Task The_collector_is_called_with_the_certificates_of_the_environment(string prefix)
    {
        using TestAuthority authority = new(_directory), other = new(_directory, "other");
        using X509Certificate2 collector = authority.Sign("collector", IPAddress.Loopback), member = authority.Sign("member");
        Set("OTEL_EXPORTER_OTLP_CERTIFICATE", other.CaFile);
        Set($"{prefix}CERTIFICATE", authority.CaFile);
        Set($"{prefix}CLIENT_CERTIFICATE", Path.Combine(_directory, "member.crt"));
        Set($"{prefix}CLIENT_KEY", Path.Combine(_directory, "member.key"));

        Assert.Contains("etcdserverpb.KV/Put", await ExportAsync("127.0.0.1:", new()
        {
            ServerCertificate = collector,
            ClientCertificateMode = ClientCertificateMode.RequireCertificate,
            ClientCertificateValidation = (sent, _, _) => sent.Equals(member),
        }));
    }

    [Theory]
    [InlineData("authority.crt")]
    [InlineData("missing.crt")]
    public async Task Nothing_is_sent_in_the_clear_if_a_CA_is_given(string file)
    {
        using var authority = new TestAuthority(_directory);
        Set("OTEL_EXPORTER_OTLP_CERTIFICATE", Path.Combine(_directory, file));

        Assert.Equal("", await ExportAsync("127.0.0.1:"));
    }

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", "-----BEGIN hidden")]
    [InlineData("OTEL_EXPORTER_OTLP_HEADERS", "Bearer hidden")]
    [InlineData("OTEL_DOTNET_EXPERIMENTAL_OTLP_RETRY", "hidden")]
    public async Task An_invalid_variable_is_logged_without_its_value_and_does_not_end_the_member(string name, string value)
    {
        Set(name, value);

        await using RunningServer server = await StartAsync("--enable-distributed-tracing",
            $"--distributed-tracing-address={_place.Address}:{Place.Find().ClientPort}");

        await server.Log.LineAsync("\"warn\"", "OTEL_");
        Assert.DoesNotContain("hidden", server.Log.Text);
    }

    [Fact]
    public async Task The_debug_log_records_each_request_without_passwords_or_stored_values()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using RunningServer server =
            await StartAsync("--log-level=debug", "--warning-apply-duration=1ns", "--bcrypt-cost=4");
        await using EtcdClient client = Patient.Client(ClientUrl);
        await client.PutAsync("a", "secret", cancellation: cancellation);
        await client.GetAsync("a", cancellation: cancellation);
        await client.CommitAsync(new EtcdTransaction().If(Condition.Value("a", Comparison.Equal, "secret"))
            .Then(Operation.Get("a"), Operation.Delete("a")).Else(Operation.Put("a", "x")), cancellation);
        await client.AddUserAsync("u", "hidden", cancellation);
        await Assert.ThrowsAnyAsync<EtcdException>(() => client.AddUserAsync("u", "hidden", cancellation));

        // Requests are logged in the format of etcd 3.5, except that spaces and brackets follow etcd 3.7.
        const string Txn = """compare:<target:VALUE key:\"a\" value_size:6> success:<request_range:{key:\"a\"} """
            + """request_delete_range:{key:\"a\"}> failure:<request_put:<key:\"a\" value_size:1>>""";
        string[] expected =
        [
            """ "request count":1,"request size":11,"response count":0,"response size":2 """,
            """ "request count":0,"request size":3,"response count":1, """,
            """ "request count":2, """,
            $""" "request content":"{Txn}" """,
            """ "response type":"/etcdserverpb.Auth/UserAdd","request count":-1,"request size":"""
            + """-1,"response count":-1,"response size":-1, """,
            """ put:<key:\"a\" value_size:6>","response":"size:4" """,
            $" txn:<{Txn}>",
            """ "prefix":"read-only range ","request":"key:\"a\"","response":"range_response_count:1 """,
            """ auth_user_add:<name:u>","response":"size: """,
        ];
        foreach (string part in expected)
        {
            await server.Log.LineAsync(part.Trim());
        }

        await server.Log.LineAsync("failed to apply request", " auth_user_add:<name:u>", "already exists");
        Assert.DoesNotContain("hidden", server.Log.Text);
        Assert.DoesNotContain("secret", server.Log.Text);
    }

    [Fact]
    public async Task The_enable_pprof_flag_turns_on_the_HTTP_endpoints_under_debug_pprof()
    {
        using var http = new HttpClient { BaseAddress = new Uri(ClientUrl) };
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using (await StartAsync("--enable-pprof"))
        {
            string overview = await http.GetStringAsync("/debug/pprof/", cancellation);
            Assert.Contains("gcore -o", overview);
            Assert.Contains("thread pool", overview);
            Assert.Contains("generation 2", await http.GetStringAsync("/debug/pprof/heap?gc=1", cancellation));
            Assert.Contains("threads", await http.GetStringAsync("/debug/pprof/threads", cancellation));
            Assert.Contains("Quorate.Server.Tests", await http.GetStringAsync("/debug/pprof/cmdline", cancellation));
            Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync("/debug/pprof/mutex", cancellation)).StatusCode);
        }
    }

    private static WebApplication Collector(MemoryStream received, HttpsConnectionAdapterOptions? tls = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, endpoint =>
        {
            endpoint.Protocols = HttpProtocols.Http2;
            if (tls is not null)
            {
                endpoint.UseHttps(tls);
            }
        }));
        WebApplication application = builder.Build();
        application.Run(async context =>
        {
            Assert.Equal("/opentelemetry.proto.collector.trace.v1.TraceService/Export", context.Request.Path.Value);
            received.Write(Encoding.Latin1.GetBytes($"[tenant={context.Request.Headers["tenant"]}]"));
            await context.Request.Body.CopyToAsync(received, context.RequestAborted);
            context.Response.ContentType = "application/grpc";
            context.Response.AppendTrailer("grpc-status", "0");
            await context.Response.Body.WriteAsync(new byte[5], context.RequestAborted);
        });
        return application;
    }

    private void Set(string variable, string value)
    {
        _variables.Add(variable);
        Environment.SetEnvironmentVariable(variable, value);
    }

    /// <summary>Returns what a collector receives from a member that serves one put.</summary>
    private async Task<string> ExportAsync(string beforePort, HttpsConnectionAdapterOptions? tls = null)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var received = new MemoryStream();
        await using WebApplication collector = Collector(received, tls);
        await collector.StartAsync(cancellation);
        await using (await StartAsync("--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000",
            $"--distributed-tracing-address={beforePort}{new Uri(collector.Urls.Single()).Port}"))
        {
            await using var client = new EtcdClient(ClientUrl);
            await client.PutAsync("a", "b", cancellation: cancellation);
        }

        return Encoding.Latin1.GetString(received.ToArray());
    }

    private Task<RunningServer> StartAsync(params string[] flags)
    {
        string peer = $"http://{_place.Address}:{_place.PeerPort}";
        return RunningServer.StartAsync(_directory, _place,
            [$"--listen-client-urls={ClientUrl}", $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}",
            $"--advertise-client-urls={ClientUrl}", .. flags]);
    }
}
