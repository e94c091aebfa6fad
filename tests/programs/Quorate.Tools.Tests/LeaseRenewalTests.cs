using Quorate.Etcdctl.Commands;

namespace Quorate.Tools.Tests;

public sealed class LeaseRenewalTests
{
    [Theory]
    [InlineData(30, 10)]
    [InlineData(9_000_000_000, 86_400)]
    public void Etcdctl_lease_keep_alive_renews_a_lease_after_a_third_of_its_TTL_and_at_least_daily(long ttl, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), LeaseCommands.RenewalPause(ttl));
}
