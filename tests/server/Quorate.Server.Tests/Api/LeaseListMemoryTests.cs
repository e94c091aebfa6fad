using System.Text.Json.Nodes;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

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

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_list_that_exceeds_the_budget_but_fits_the_heap_is_sent(bool isJson)
    {
        await using TestServer server = await TestServer.StartAsync(api: new ApiOptions { Accounts = new(1 << 20) });
        var leases = new Lease.LeaseClient(server.Channel);
        await leases.LeaseGrantAsync(new() { ID = 1, TTL = 3600 });
        for (int number = 0; number < 150; number++)
        {
            await server.Keys.PutAsync(new() { Key = ByteString.CopyFromUtf8($"{number:D10000}"), Lease = 1 });
        }

        int count;
        if (isJson)
        {
            using var request = new StringContent("""{"ID":1,"keys":true}""");
            using HttpResponseMessage response = await server.Http.PostAsync("/v3/lease/timetolive", request);
            count = JsonNode.Parse(await response.Content.ReadAsStringAsync())!["keys"]!.AsArray().Count;
        }
        else
        {
            count = (await leases.LeaseTimeToLiveAsync(new() { ID = 1, Keys = true })).Keys.Count;
        }

        Assert.Equal(150, count);
    }
}
