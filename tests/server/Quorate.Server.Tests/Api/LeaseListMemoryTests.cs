using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Api;

namespace Quorate.Server.Tests.Api;

public sealed class LeaseListMemoryTests
{
    [Fact]
    public async Task Large_lease_lists_wait_for_admission_but_not_for_a_client_that_does_not_read()
    {
        const int Count = 12_000;

        // The budget's clock stands still, so the unread response never counts as stalled.
        var budget = new MemoryBudget(1 << 20, new FakeTimeProvider());
        await using TestServer server =
            await TestServer.StartAsync(api: new ApiOptions { Accounts = new(FairScheduler.Shared, budget) });
        var leases = new Lease.LeaseClient(server.Channel);
        await Parallel.ForAsync(0, Count, new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (_, cancellation) => await leases.LeaseGrantAsync(new() { TTL = 3600 }, cancellationToken: cancellation));

        using HttpClient http = server.Http2;
        using var request = new HttpRequestMessage(HttpMethod.Post, "/etcdserverpb.Lease/LeaseLeases")
        {
            Version = http.DefaultRequestVersion,
            VersionPolicy = http.DefaultVersionPolicy,
            Content = new ByteArrayContent(new byte[5]) { Headers = { ContentType = new("application/grpc") } },
        };
        using HttpResponseMessage unread = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        LeaseLeasesResponse list = await leases.LeaseLeasesAsync(new(), deadline: DateTime.UtcNow.AddSeconds(30));

        Assert.Equal((Count, 2), (list.Leases.Count, budget.Admission.Waits));
    }
}
