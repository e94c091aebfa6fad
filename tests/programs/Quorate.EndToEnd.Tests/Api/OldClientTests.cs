using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>What clients of older versions do in a way of their own.</summary>
public sealed class OldClientTests
{
    /// <summary>
    /// Calls to one endpoint name it as their authority, as it was typed: with its scheme, which HTTP/2 does not allow.
    /// </summary>
    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public async Task An_endpoint_may_be_given_with_its_scheme(string version)
    {
        string etcdctl = Programs.Go(version, "etcdctl");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string url = cluster.Members[0].Host.ClientUrl;
        Assert.Contains($"{url}, ", await Command.OutputAsync(etcdctl, ["--endpoints", url, "endpoint", "status"]));
        Assert.Contains($"{url}, ", await Command.OutputAsync(etcdctl, ["--endpoints", url, "endpoint", "hashkv"]));
    }
}
