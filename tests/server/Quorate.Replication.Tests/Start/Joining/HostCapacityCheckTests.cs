using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;

namespace Quorate.Replication.Tests.Start.Joining;

public sealed class HostCapacityCheckTests
{
    [Theory]
    [InlineData(100, 500, 1000, 500, "")]
    [InlineData(1000, 1000, 1000, 1000, "")]
    [InlineData(1000, 995, 1000, 995, "")]
    [InlineData(0, 1, 1, 1, "")]
    [InlineData(460, 500, 1000, 1000, "quota")]
    [InlineData(460, 1000, 1000, 500, "memory")]
    [InlineData(460, 1000, 400, 1000, "disk")]
    public void A_host_is_unfit_only_if_the_data_nearly_fills_a_limit_that_is_below_that_of_the_voters(long used, long quota,
        long free, long memory, string lack)
    {
        var voter = new ContactListResponse { Quota = 1000, DataLimit = 1000, DatabaseBytes = used, DataBytes = used };

        var fitness = HostCapacityCheck.Of(quota, free, memory, [voter, null]);

        Assert.Equal(lack, (fitness.Obstacle + fitness.Doubt).Split(' ').ElementAtOrDefault(1) ?? "");
        Assert.Equal(lack == "disk", fitness.Doubt.Length > 0);
    }

    [Theory]
    [InlineData(100, false)]
    [InlineData(1000, true)]
    public void A_full_host_is_refused_unless_a_majority_has_no_more_memory(long second, bool isRefused)
    {
        IEnumerable<ContactListResponse> voters = new[] { 100, second, 1000 }
            .Select(limit => new ContactListResponse { DataLimit = limit, DatabaseBytes = 1, DataBytes = 101 });

        Assert.Equal(isRefused, HostCapacityCheck.Of(1000, 1000, dataLimit: 100, voters).Obstacle.Length > 0);
    }
}
