using Google.Protobuf;
using Quorate.Protocol.Tenants;

namespace Quorate.Server.Tests.Security;

[LinuxOnly]
public sealed class MetricsLoginTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_certificate_of_an_observer_shows_the_names_in_the_metrics_unless_a_proxy_presents_it(bool isExternal)
    {
        await using var member = new ExternalCaMember();
        await member.StartAsync(isExternal, isTrusted: !isExternal);
        await member.EnableAuthAsync("prometheus", "ann");
        var auth = new Protocol.Auth.AuthClient(member.Root);
        await auth.RoleAddAsync(new() { Name = "quorate-observer" });
        await auth.UserGrantRoleAsync(new() { User = "prometheus", Role = "quorate-observer" });
        var limit = new Limit { Kind = Limit.Types.Kind.Keys, Subject = ByteString.CopyFromUtf8("/acme/"), Max = 1 };
        await new Limits.LimitsClient(member.Root).LimitSetAsync(new() { Limits = { limit } });
        ExternalIssuer.Files observer = member.Company.Issue("prometheus", "CN=prometheus");

        Assert.Contains("/acme/", await member.ScrapeAsync(observer));
        Assert.DoesNotContain("/acme/", await member.ScrapeAsync(observer, via: "2 grpc-proxy"));
        Assert.DoesNotContain("/acme/", await member.ScrapeAsync(member.Company.Issue("ann", "CN=ann")));
    }
}
