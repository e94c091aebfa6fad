using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>Tests compatibility with quirks of old etcd clients.</summary>
public sealed class OldClientTests
{
    /// <summary>
    /// Old clients send the endpoint as the :authority header exactly as it was typed, including the scheme, which HTTP/2
    /// does not allow.
    /// </summary>
    [Theory]
    [GoReleases]
    public async Task The_server_accepts_old_etcdctl_versions_that_send_a_URL_scheme_in_the_authority_header(string release)
    {
        string etcdctl = GoEtcd.Of(release).Etcdctl;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string url = cluster.Members[0].Host.ClientUrl;
        Assert.Contains($"{url}, ", await Command.OutputAsync(etcdctl, ["--endpoints", url, "endpoint", "status"]));
        Assert.Contains($"{url}, ", await Command.OutputAsync(etcdctl, ["--endpoints", url, "endpoint", "hashkv"]));
    }
}
