using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>A flag with an unusable duration is rejected with an error message instead of a stack trace.</summary>
public sealed class ExtremeTimeTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-times-").FullName;
    private readonly string _address = Host.Loopback().Address;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public Task The_gRPC_proxy_rejects_a_resolver_ttl_flag_above_the_maximum_lease_TTL() => AssertRefusedAsync(Programs.Etcd,
        "invalid resolver-ttl", "grpc-proxy", "start", $"--listen-addr={_address}:23790", $"--endpoints={_address}:2379",
        $"--advertise-client-url={_address}:23790", "--resolver-prefix=p", $"--resolver-ttl={long.MaxValue}");

    [Fact]
    public Task A_member_refuses_to_start_if_its_auto_TLS_certificate_would_expire_after_the_year_9999() => AssertRefusedAsync(
        Programs.Etcd, "after the year 9999", $"--data-dir={_directory}",
        $"--listen-peer-urls=https://{_address}:2380", "--peer-auto-tls",
        $"--listen-client-urls=http://{_address}:2379", $"--advertise-client-urls=http://{_address}:2379",
        "--self-signed-cert-validity=9000");

    private static async Task AssertRefusedAsync(string program, string message, params string[] arguments)
    {
        Command refused = await Command.RunAsync(program, arguments);

        Assert.Contains(message, refused.Error);
        Assert.DoesNotContain("Exception", refused.Error);
        Assert.NotEqual(0, refused.ExitCode);
    }
}
